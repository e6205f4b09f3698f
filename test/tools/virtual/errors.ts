/** Errors of the operating system, as Deno reports them on Linux. */

const { errors } = Deno;

const SYSTEM_ERRORS = {
  EADDRINUSE: [errors.AddrInUse, "Address already in use", 98],
  EADDRNOTAVAIL: [
    errors.AddrNotAvailable,
    "Cannot assign requested address",
    99,
  ],
  EAGAIN: [errors.WouldBlock, "Resource temporarily unavailable", 11],
  ECONNREFUSED: [errors.ConnectionRefused, "Connection refused", 111],
  EEXIST: [errors.AlreadyExists, "File exists", 17],
  EINVAL: [Error, "Invalid argument", 22],
  EIO: [Error, "Input/output error", 5],
  EISDIR: [errors.IsADirectory, "Is a directory", 21],
  EMFILE: [Error, "Too many open files", 24],
  ENOENT: [errors.NotFound, "No such file or directory", 2],
  ENOSPC: [Error, "No space left on device", 28],
  ENOTDIR: [errors.NotADirectory, "Not a directory", 20],
  ENOTEMPTY: [Error, "Directory not empty", 39],
  EPIPE: [errors.BrokenPipe, "Broken pipe", 32],
  ESRCH: [errors.NotFound, "No such process", 3],
  ETIMEDOUT: [errors.TimedOut, "Connection timed out", 110],
} as const;

export function systemError(code: keyof typeof SYSTEM_ERRORS): Error {
  const [Class, text, number] = SYSTEM_ERRORS[code];
  return Object.assign(new Class(`${text} (os error ${number})`), { code });
}

/** For the use of a file or a socket that is closed. */
export function closedError(): Error {
  return new errors.BadResource("Bad resource ID");
}
