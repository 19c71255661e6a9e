/**
 * Output files. Whether a path is writable is checked before the command starts its work, so that
 * minutes of simulation are not lost.
 */
import { accessSync, constants, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { GrapevineError, messageOf } from "../core/errors.ts";

/** The absolute path of `file`; throws `invalid_argument` if it is not writable. */
export function outputFile(what: string, file: string, folder: string): string {
  const path = resolve(folder, file);
  writing(what, file, () => {
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) {
      throw new Error("it is a directory");
    }
    accessSync(dirname(path), constants.W_OK);
  });
  return path;
}

/** Like outputFile, for a directory that is created on demand, with its parents. */
export function outputFolder(what: string, file: string, folder: string): string {
  const path = resolve(folder, file);
  writing(what, file, () => {
    let above = path;
    const found = () => statSync(above, { throwIfNoEntry: false });
    while (found() === undefined && above !== dirname(above)) above = dirname(above);
    if (found()?.isDirectory() !== true) throw new Error(`${above} is not a directory`);
    accessSync(above, constants.W_OK);
  });
  return path;
}

/** Turns a file system error into one that names the output and its path. */
export function writing<Result>(what: string, file: string, body: () => Result): Result {
  try {
    return body();
  } catch (error) {
    const message = `cannot write the ${what} to "${file}": ${messageOf(error)}; choose a writable path`;
    throw new GrapevineError("invalid_argument", message, { cause: error });
  }
}
