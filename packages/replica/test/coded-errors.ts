const RESULT_CODES: Readonly<Record<string, number>> = {
  SQLITE_BUSY: 5,
  SQLITE_NOMEM: 7,
  SQLITE_CORRUPT: 11,
  SQLITE_FULL: 13,
  SQLITE_NOTADB: 26,
  SQLITE_IOERR_READ: 266,
  SQLITE_BUSY_SNAPSHOT: 517,
  SQLITE_IOERR_WRITE: 778,
  SQLITE_CORRUPT_INDEX: 779,
  SQLITE_IOERR_FSYNC: 1034,
  SQLITE_IOERR_SHMSIZE: 4874,
};

/** An error as `node:sqlite` or the system reports it. "ERR_SQLITE_ERROR" gives an error without a result code. */
export function errorWith(code: string): Error {
  const errcode = RESULT_CODES[code];
  const fields = errcode === undefined ? { code } : { code: "ERR_SQLITE_ERROR", errcode };
  return Object.assign(new Error(`it has failed with ${code}`), fields);
}

export const failWith = (code: string) => () => {
  throw errorWith(code);
};
