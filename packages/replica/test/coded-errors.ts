/** An error as SQLite or the system reports it. */
export const errorWith = (code: string) => Object.assign(new Error(`it has failed with ${code}`), { code });

export const failWith = (code: string) => () => {
  throw errorWith(code);
};
