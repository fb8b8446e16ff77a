/** The names of what the capture migration creates. Users' migrations contain them for ever. */

export const captureSchema = 'settee_capture'
export const captureTrigger = 'settee_capture'
/** The triggers record changes only while this setting is `on`. */
export const captureSetting = 'settee.capture'

/** Whether the database has the migration, as SQL. */
export const hasCaptureSql: string = `EXISTS (SELECT FROM pg_catalog.pg_proc
  WHERE proname = 'take_changes_v1' AND pronamespace = pg_catalog.to_regnamespace('${captureSchema}'))`

export const captureRemedy = 'apply the migration that "settee tx capture" prints'
