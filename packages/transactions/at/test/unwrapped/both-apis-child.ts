/** Imports both APIs of `mariadb` in one graph, in which they share their dependencies. */
import 'mariadb'

export { createPool } from 'mariadb/callback'
