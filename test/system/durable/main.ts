/**
 * Hosts accounts, or all that the modules export: node main.ts SOCKET STORE [MODULE...]. A line of
 * input makes a call outside any actor fail.
 */
import { connect } from "../../../index.ts";
import { Account, Unhosted } from "./account.ts";

const [socket = "", store = "", ...files] = process.argv.slice(2);
const modules = await Promise.all(files.map((file) => import(file)));
const actors = files.length > 0 ? modules.flatMap((each) => Object.values<never>(each)) : [Account];
const onProblem = ({ message }: Error) => process.stdout.write(`${message}\n`);
const node = await connect({ socket, store, actors, onProblem });
process.stdout.write("hosting\n");
process.stdin.on("data", () => void node.actor(Unhosted, "k").ping());
process.stdin.on("end", () => process.exit());
process.on("SIGTERM", () => void node.close().then(() => process.exit()));
