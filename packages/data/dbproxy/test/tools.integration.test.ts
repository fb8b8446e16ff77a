import { testTools } from './support/tools.ts'

testTools('mysql')
