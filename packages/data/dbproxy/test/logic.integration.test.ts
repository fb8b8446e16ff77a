import { testLogic } from './support/logic.ts'

testLogic('mysql')
