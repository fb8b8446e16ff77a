import { testSnapshots } from './support/snapshots.ts'

testSnapshots('mysql')
