/** Hosts accounts: node main.ts SOCKET STORE. A line of input makes a call outside any actor fail. */
import { connect } from "../../../index.ts";
import { Account, Unhosted } from "./account.ts";

const [socket = "", store = ""] = process.argv.slice(2);
const onProblem = ({ message }: Error) => process.stdout.write(`${message}\n`);
const node = await connect({ socket, store, actors: [Account], onProblem });
process.stdout.write("hosting\n");
process.stdin.on("data", () => void node.actor(Unhosted, "k").ping());
process.stdin.on("end", () => process.exit());
