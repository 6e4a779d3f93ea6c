// Runs the stories one after the other. run.sh describes the arguments.
import { inspect, parseArgs } from "node:util";
import { launch } from "./lib/browser.js";
import { Stage } from "./lib/stage.js";
import balance from "./stories/balance.js";
import changes from "./stories/changes.js";
import dialogs from "./stories/dialogs.js";
import failures from "./stories/failures.js";
import groups from "./stories/groups.js";
import messages from "./stories/messages.js";
import mirrors from "./stories/mirrors.js";
import pages from "./stories/pages.js";
import records from "./stories/records.js";
import schemaChanges from "./stories/schema-changes.js";
import schemas from "./stories/schemas.js";
import search from "./stories/search.js";
import security from "./stories/security.js";
import sharing from "./stories/sharing.js";
import signIn from "./stories/sign-in.js";
import singleSignOn from "./stories/single-sign-on.js";
import times from "./stories/times.js";

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { short: { type: "boolean" }, kafka: { type: "string" } },
});
const all = [
  messages,
  search,
  pages,
  groups,
  times,
  changes,
  dialogs,
  records,
  security,
  signIn,
  singleSignOn,
  sharing,
  schemas,
  schemaChanges,
  failures,
  mirrors,
  balance,
].flat();
const stories = all.filter(
  ({ name, isShort, isReading, isForKafka }) =>
    (isShort || !values.short) &&
    (isReading || isForKafka || !values.kafka) &&
    (words.length === 0 || words.some((word) => name.includes(word))),
);

const stage = new Stage(await launch(), values.kafka);
let failed = 0;
for (const story of stories) {
  const start = Date.now();
  await story.run(stage).catch((error) => stage.faults.push(inspect(error)));
  if (stage.faults.length === 0) {
    console.log(`ok ${story.name} (${Math.round((Date.now() - start) / 1000)} s)`);
  } else {
    failed += 1;
    console.log([`FAIL ${story.name}`, ...new Set(stage.faults)].join("\n"));
    for (const page of stage.pages) {
      const text = await page.innerText("body", { timeout: 5000 }).catch(String);
      console.log(`${page.url()} shows: ${text.replace(/\s+/g, " ").slice(0, 3000)}`);
    }
  }
  await stage.clear();
}
await stage.browser.close();
console.log(`${stories.length - failed} passed, ${failed} failed`);
process.exit(failed === 0 && stories.length > 0 ? 0 : 1);
