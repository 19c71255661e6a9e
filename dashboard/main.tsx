/** The dashboard that every agent serves at its admin address. */
import { render } from "preact";
import { Page } from "./page.tsx";

// The report of a rehearsal shows it below its own results.
render(<Page />, document.getElementById("dashboard") ?? document.body);
