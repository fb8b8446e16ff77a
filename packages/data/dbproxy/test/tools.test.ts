import { testTools } from './support/tools.ts'

testTools('postgres')
