/** What a gateway and its control plane exchange about other sites, and what the control plane stores. */
import type { ShownBy } from '@settee/boot/internal/api'
import * as v from 'valibot'
import { nameForms } from '../config/names.ts'
import { maxPeriods } from './try-periods.ts'

export const maxSites = 200
/** A site with more authorities is recognised by the first ones. */
export const maxCredentials = 16
export const maxFormerNames = 16
/** Of the tries that the other site has reported. */
export const maxReportedTries: number = 2 * maxPeriods
export const uidPattern: RegExp = /^[\w-]{0,64}$/

const name = v.pipe(v.string(), v.regex(nameForms.site.pattern))
const names = v.pipe(v.array(name), v.maxLength(maxSites))
/** A random value that a control plane creates once. It is evidence of a site, and proves nothing. */
const uid = v.pipe(v.string(), v.regex(uidPattern))
/** `AUTHORITY.NAME`: the hashes of an authority's key and of a certificate name. */
const credential = v.pipe(v.string(), v.regex(/^[\w-]{16}\.[\w-]{16}$/))
/** In ms since the Unix epoch, by the coordinator of the site that has made a try. */
const time = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(1e15))

/** @format */
export const TryPeriods = v.pipe(v.array(v.tuple([time, time])), v.maxLength(maxPeriods))

/** @format */
export const SiteRecord = v.object({
  id: name,
  /** Each name that a gateway of this site has used for the other one. */
  names,
  credentials: v.array(credential),
  uids: v.array(uid),
  /** The name that this site had when the record was created. */
  firstOwnName: name,
  /** The latest try at the other site that this site's coordinator has lost, and when that was found. */
  lostTry: v.optional(v.object({ at: time, foundAt: time })),
})
export type SiteRecord = ShownBy<typeof SiteRecord>

/** One of `sites` in a gateway's file. */
export const SiteEntry = v.object({
  name,
  credentials: v.pipe(v.array(credential), v.minLength(1), v.maxLength(maxCredentials)),
  /** Set if the file states it. */
  id: v.optional(name),
  formerNames: v.optional(v.pipe(v.array(name), v.maxLength(maxFormerNames))),
  /** Absent until the other site has stated it; empty if that site has none. */
  uid: v.optional(uid),
  /** The gateway's last answer, which a restored control plane may have lost. */
  remembered: v.optional(v.object({ id: name, names, firstOwnName: name })),
  /** The tries that the other site has made here, which this site remembers for it. */
  theirTries: v.optional(TryPeriods, []),
  /** Tries of this site there, which the coordinator must once have known. */
  ownTriesAt: v.optional(v.pipe(v.array(time), v.maxLength(maxPeriods + maxReportedTries)), []),
})
export type SiteEntry = ShownBy<typeof SiteEntry>

export const SitesRequest = v.object({
  site: name,
  /** From the gateway's last answer; empty before the first one. */
  uid,
  entries: v.pipe(v.array(SiteEntry), v.maxLength(maxSites)),
  /** Whether the gateway is stopping, and so cannot repeat the times of tries. */
  isLast: v.optional(v.boolean(), false),
  /** Stores nothing, and so needs no right. A site without a record gets the id that it would get. */
  isReadOnly: v.optional(v.boolean()),
})
export type SitesRequest = ShownBy<typeof SitesRequest>

export const KnownSite = v.object({
  record: SiteRecord,
  theirTries: TryPeriods,
  /** The id of a site that has left the file, and that may be this one. */
  lookalike: v.optional(name),
})
export type KnownSite = ShownBy<typeof KnownSite>

export const SitesResponse = v.object({
  uid,
  /** False until ids are stored. A try before that would later be taken for a lost one. */
  canCheckTries: v.boolean(),
  /** For each entry; null until its site has stated its uid. */
  sites: v.array(v.nullable(KnownSite)),
  /** The ids of the sites that are not in this gateway's file. */
  otherIds: v.array(name),
  /** The sites that have pending TCC actions, and whose names no record has. */
  unknownNames: v.array(v.string()),
})
export type SitesResponse = ShownBy<typeof SitesResponse>

/** The branches of the tries that have one id, in the order of their registration. */
export const Attempts = v.object({
  branches: v.array(v.object({ branchId: v.number(), applicationData: v.string() })),
})
export type Attempts = ShownBy<typeof Attempts>
