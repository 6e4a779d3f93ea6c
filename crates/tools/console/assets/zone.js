// One time zone for all shown and typed times: the browser's, or UTC if the user has switched.

const ZONE_CHOICE = "klamm-zone";
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** @type {string | undefined} */
let knownZone;
const wantsUtc = choices()?.getItem(ZONE_CHOICE) === "UTC";

/** @returns {Storage | undefined} Nothing if the browser forbids storage. */
function choices() {
  try {
    return localStorage;
  } catch {
    return undefined;
  }
}

/** @returns {string} The browser's zone, or UTC if it has no name that the server knows. */
function ownZone() {
  knownZone ??= Intl.DateTimeFormat().resolvedOptions().timeZone ?? "";
  return knownZone.includes("/") && knownZone !== "Etc/Unknown" ? knownZone : "UTC";
}

/** @returns {string} */
function shownZone() {
  return wantsUtc ? "UTC" : ownZone();
}

/**
 * How many milliseconds the zone's clocks are ahead of UTC.
 * @param {number} ms
 * @returns {number}
 */
function offsetAt(ms) {
  return shownZone() === "UTC" ? 0 : -new Date(ms).getTimezoneOffset() * MINUTE_MS;
}

/**
 * A time as the fields read it back. Today's date is left out. The hour that repeats in autumn gets its offset.
 * @param {Date} time
 * @param {boolean} withMs
 * @returns {string}
 */
export function localTime(time, withMs = false) {
  const ms = time.getTime();
  const offset = offsetAt(ms);
  const [date, clock = ""] = new Date(ms + offset).toISOString().split("T");
  const [today] = new Date(Date.now() + offsetAt(Date.now())).toISOString().split("T");
  const text = (date === today ? "" : `${date} `) + clock.slice(0, withMs ? 12 : 8);
  const others = [offsetAt(ms - DAY_MS), offsetAt(ms + DAY_MS)].filter((other) => other !== offset);
  if (!others.some((other) => offsetAt(ms + offset - other) === other)) return text;
  return `${text}${offset < 0 ? "-" : "+"}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}`;
}

/** @param {ParentNode} root */
export function showLocalTimes(root) {
  for (const label of root.querySelectorAll("[data-zone]")) label.textContent = shownZone();
  for (const element of root.querySelectorAll("time")) {
    const time = new Date(element.dateTime);
    if (element.dataset.local && !Number.isNaN(time.getTime())) {
      element.textContent = localTime(time, element.dataset.local === "ms");
    }
  }
}

export function watchZone() {
  document.addEventListener("formdata", ({ target, formData }) => {
    if (target instanceof Element && target.querySelector("[data-zone]")) formData.set("zone", shownZone());
  });
  const button = document.getElementById("zone-switch");
  if (!button || !choices() || ownZone() === "UTC") return;
  button.hidden = false;
  button.textContent = wantsUtc ? "Use local time" : "Use UTC";
  button.onclick = () => {
    choices()?.setItem(ZONE_CHOICE, wantsUtc ? "" : "UTC");
    // The server fills each field again with the zone in which its time was typed.
    location.reload();
  };
}
