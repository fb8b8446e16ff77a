/**
 * How the attempt of a workflow gets permits of limits. It lists all its claims, running or waiting,
 * and learns which have a permit. A claim that it leaves out has ended. A permit also ends with the
 * attempt. A waiting claim outlasts the attempt, and wakes the workflow when its turn has come.
 */
import { text, type Field } from '@settee/kit/internal/fields'
import type { Limit } from './limit.ts'

export interface StepClaim {
  /** Names one attempt of one step. */
  readonly tag: string
  readonly limit: Limit
  readonly key: string
}

export interface ClaimRequest {
  readonly token: number
  /** Rises within an attempt, so that a delayed request cannot end a later claim. */
  readonly sequence: number
  readonly claims: readonly StepClaim[]
}

export interface ClaimResponse {
  /** The tags of the claims that have a permit. It is durable. */
  readonly granted: readonly string[]
  /** The first claim that was not stored, and why. */
  readonly refusal: { readonly tag: string; readonly message: string } | undefined
}

export interface PermitApi {
  /** Resolves with undefined if the run was lost. */
  claim(request: ClaimRequest): Promise<ClaimResponse | undefined>
  /** Resolves with true when the attempt should claim again, or with false after a few seconds. */
  awaitOffer(token: number): Promise<boolean>
}

/** For one workflow. */
export const maxStepClaims = 1000

const limitTexts = new WeakMap<Limit, string>()

/** Returns the JSON of a limit. Each start under a long rate needs it. */
export function encodeLimit(limit: Limit): string {
  let json = limitTexts.get(limit)
  if (json === undefined) limitTexts.set(limit, (json = JSON.stringify(limit)))
  return json
}

export const limitField: Field<Limit> = {
  write: (writer, value) => text.write(writer, encodeLimit(value)),
  read: (reader) => JSON.parse(text.read(reader)) as Limit,
}
export const stepClaimFields = { tag: text, limit: limitField, key: text }
