import { testLogic } from './support/logic.ts'

testLogic('postgres')
