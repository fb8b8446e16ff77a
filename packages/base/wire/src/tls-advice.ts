const refusal = "this process refuses the server's certificate"

/**
 * Advice by error pattern. The patterns match the message texts of Node and OpenSSL instead of
 * error codes, because the failures of several addresses arrive as one text.
 */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /self.signed certificate|unable to (verify the first|get (local )?issuer) certificate/,
    `${refusal}, whose issuer it does not trust; name the authority of its certificate with --tls.ca or SETTEE_TLS_CA`,
  ],
  [
    /does not match certificate/,
    `${refusal}, which is for another name; call it by a name in its certificate, or by IP address with such a name as --tls.name`,
  ],
  [
    /certificate (has expired|is not yet valid)/,
    `${refusal}, which is not valid now; renew its certificate, or correct the clock`,
  ],
  [
    /wrong version number|packet length too long/,
    'the server does not use TLS: enable TLS at both ends, or at neither',
  ],
  [
    /http:\/\/\S+ (other side closed|socket hang up|read ECONNRESET)/,
    'the server has stopped, or refuses plain text; if it runs with TLS, use https:// and --tls.ca',
  ],
]

/**
 * Returns advice for a server that could not be reached; undefined unless `failure` indicates a TLS
 * problem.
 */
export function adviseOnTls(failure: string): string | undefined {
  return remedies.find(([pattern]) => pattern.test(failure))?.[1]
}

/** Returns advice if a server with TLS has closed the connection, which is how it refuses a client. */
export function adviseOnClose(failure: string): string | undefined {
  return /https:\/\/\S+ (?:socket hang up|read ECONNRESET)/.test(failure)
    ? 'it has stopped, or it refuses this client for a revoked certificate or too many wrong tokens; its log has the reason'
    : undefined
}
