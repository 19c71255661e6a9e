/** Hosts accounts until it gets SIGTERM: node main.ts SOCKET STORE. Problems go to standard output. */
import { connect } from "../../../index.ts";
import { Account } from "../../system/durable/account.ts";

const [socket = "", store = ""] = process.argv.slice(2);
const onProblem = ({ message }: Error) => process.stdout.write(`${message}\n`);
const node = await connect({ socket, store, actors: [Account], onProblem });
process.stdout.write("hosting\n");
process.once("SIGTERM", () => void node.close().then(() => process.exit()));
process.stdin.resume().on("end", () => process.exit());
