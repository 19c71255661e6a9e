/**
 * Hosts carts on an agent, and exits with its parent.
 *
 * node cart-host.ts SOCKET STORE
 */
import { connect } from "../../index.ts";
import { Cart } from "./cart.ts";

const [socket = "", store = ""] = process.argv.slice(2);
const node = await connect({ socket, store, actors: [Cart] });
process.stdout.write(`ready as ${node.instance}\n`);
process.stdin.resume().on("end", () => process.exit(0));
