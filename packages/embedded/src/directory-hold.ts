import { files, lockDirectory } from "@corosync/support/system";

const CHECK_PERIOD_MS = 250;

/**
 * Locks a state directory, and locks it again if the directory is emptied or replaced. The lock is a file in the
 * directory, so it would otherwise be gone, while the node writes its state there again.
 *
 * @param lost called if another instance has locked the directory first
 * @returns a function that releases the lock, or null if the directory is already locked
 */
export async function holdDirectory(path: string, lost: () => void): Promise<(() => Promise<void>) | null> {
  const first = await lockDirectory(path);
  if (first === null) return null;
  let lock = first;
  let checked: Promise<void> | null = null;
  const check = async () => {
    if ((await files.readdir(path)).includes(lock.name)) return;
    const next = await lockDirectory(path);
    if (next === null) {
      clearInterval(timer);
      return lost();
    }
    await lock.unlock();
    lock = next;
  };
  const timer = setInterval(() => {
    // While the directory is missing or unusable, no other instance can use it either.
    checked ??= check()
      .catch(() => undefined)
      .then(() => {
        checked = null;
      });
  }, CHECK_PERIOD_MS).unref();
  return async () => {
    clearInterval(timer);
    await checked;
    await lock.unlock();
  };
}
