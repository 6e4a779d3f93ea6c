// Every page works without this script. It adds live updates, filtering while typing, the palette and chart cursors.
import { watchForms } from "./forms.js";
import { listen } from "./live.js";
import { presentOverlay, watchLinks } from "./navigation.js";
import { watchPalette } from "./palette.js";
import { watchPointer } from "./pointer.js";
import { showLocalTimes, watchZone } from "./zone.js";

showLocalTimes(document);
presentOverlay();
watchLinks();
watchForms();
watchPalette();
watchPointer();
watchZone();
// The first frame comes before the first update.
requestAnimationFrame(listen);
