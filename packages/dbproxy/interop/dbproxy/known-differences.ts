/** Tests that pass at the database and not through the proxy, by the beginning of their names. */
export const knownDifferences: Readonly<Record<string, string>> = {}
