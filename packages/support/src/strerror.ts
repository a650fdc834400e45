/** The messages of C's strerror on Linux, for the errors of files, processes and sockets. */
const MESSAGES: Readonly<Record<string, string>> = {
  E2BIG: "Argument list too long",
  EACCES: "Permission denied",
  EADDRINUSE: "Address already in use",
  EADDRNOTAVAIL: "Cannot assign requested address",
  EAFNOSUPPORT: "Address family not supported by protocol",
  EAGAIN: "Resource temporarily unavailable",
  EBADF: "Bad file descriptor",
  EBUSY: "Device or resource busy",
  ECONNREFUSED: "Connection refused",
  ECONNRESET: "Connection reset by peer",
  EDEADLK: "Resource deadlock avoided",
  EDQUOT: "Disk quota exceeded",
  EEXIST: "File exists",
  EFAULT: "Bad address",
  EFBIG: "File too large",
  EHOSTUNREACH: "No route to host",
  EINTR: "Interrupted system call",
  EINVAL: "Invalid argument",
  EIO: "Input/output error",
  EISDIR: "Is a directory",
  ELOOP: "Too many levels of symbolic links",
  EMFILE: "Too many open files",
  EMSGSIZE: "Message too long",
  ENAMETOOLONG: "File name too long",
  ENETDOWN: "Network is down",
  ENETUNREACH: "Network is unreachable",
  ENFILE: "Too many open files in system",
  ENOBUFS: "No buffer space available",
  ENODEV: "No such device",
  ENOENT: "No such file or directory",
  ENOLCK: "No locks available",
  ENOMEM: "Cannot allocate memory",
  ENOSPC: "No space left on device",
  ENOSYS: "Function not implemented",
  ENOTCONN: "Transport endpoint is not connected",
  ENOTDIR: "Not a directory",
  ENOTEMPTY: "Directory not empty",
  ENOTSOCK: "Socket operation on non-socket",
  ENOTSUP: "Operation not supported",
  ENXIO: "No such device or address",
  EOVERFLOW: "Value too large for defined data type",
  EPERM: "Operation not permitted",
  EPIPE: "Broken pipe",
  EPROTO: "Protocol error",
  EROFS: "Read-only file system",
  ESPIPE: "Illegal seek",
  ESRCH: "No such process",
  ETIMEDOUT: "Connection timed out",
  ETXTBSY: "Text file busy",
  EXDEV: "Invalid cross-device link",
};

/**
 * Returns the message that C's strerror(3) gives for a failed system call, such as "No such file or directory". Node's
 * own messages are in lower case, and some are worded differently. For any other error, this function returns the
 * error's own message.
 */
export function strerror(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return MESSAGES[errorCode(error)] ?? error.message;
}

/**
 * Returns the strerror(3) message of an error followed by its errno, as C Corosync often prints them:
 * `Address already in use (98)`.
 */
export function strerrorWithNumber(error: unknown): string {
  const number = errorNumber(error);
  return number === 0 ? strerror(error) : `${strerror(error)} (${number})`;
}

/** Returns the errno of a failed system call as a positive number, or 0 if the error has no errno. */
export function errorNumber(error: unknown): number {
  return error instanceof Error && "errno" in error && typeof error.errno === "number"
    ? Math.abs(error.errno)
    : 0;
}

function errorCode(error: Error): string {
  const code = codeOf(error);
  // Errors from Node's os module have the system's code one level deeper.
  if (code === "ERR_SYSTEM_ERROR" && "info" in error) return codeOf(error.info);
  // Node has its own code for some calls on a directory.
  if (code === "ERR_FS_EISDIR") return "EISDIR";
  // Node refuses a path with a NUL before the system sees it.
  return code === "ERR_INVALID_ARG_VALUE" ? "EINVAL" : code;
}

function codeOf(value: unknown): string {
  if (typeof value !== "object" || value === null || !("code" in value)) return "";
  return typeof value.code === "string" ? value.code : "";
}
