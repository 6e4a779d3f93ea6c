// Three nodes with the shop's traffic and a console, to look at. They run until Ctrl-C.
import { Nodes, startConsole } from "./lib/cluster.js";
import { Workload } from "./lib/workload.js";

const nodes = await Nodes.start();
await Workload.start(nodes);
console.log(`bootstrap servers  ${nodes.bootstrap}`);
console.log(`console            ${(await startConsole(nodes)).link}`);
