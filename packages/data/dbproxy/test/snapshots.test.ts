import { testSnapshots } from './support/snapshots.ts'

testSnapshots('postgres')
