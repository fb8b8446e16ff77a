/** By the words of Node and OpenSSL, since the failures of several addresses arrive as one text. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /self.signed certificate|unable to (verify the first|get (local )?issuer) certificate/,
    'name the authority of its certificate with --tls.ca or SETTEE_TLS_CA',
  ],
  [
    /does not match certificate/,
    'call it by a name in its certificate, or by IP address with such a name as --tls.name',
  ],
  [/certificate (has expired|is not yet valid)/, 'renew its certificate, or correct the clock'],
  [/wrong version number/, 'it speaks no TLS: switch that on at both ends, or at neither'],
  [
    /http:\/\/\S+ (other side closed|read ECONNRESET)/,
    'if it runs with TLS, use https:// and --tls.ca',
  ],
]

/** What to do about a server that was not reached; undefined unless `why` points to TLS. */
export function adviseOnTls(why: string): string | undefined {
  return remedies.find(([sign]) => sign.test(why))?.[1]
}
