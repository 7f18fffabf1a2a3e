const refreshMs = 2500;
const staleMs = 25000; // above the server's waits for a hung node
const live = document.getElementById("live");
let checkedAt = Date.now() - live.dataset.age;
let failed = false;
let title = document.title;

// Updates in place, so that focus, selections and half-typed filters survive.
function patch(old, next) {
  if (old.isEqualNode(next)) return;
  if (next instanceof Element && next.hasAttribute("data-keep")) return; // the server has not repeated a search
  if (old.nodeName !== next.nodeName || !(old instanceof Element)) return old.replaceWith(next);
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) old.setAttribute(name, value);
  const before = [...old.childNodes];
  const after = [...next.childNodes];
  after.forEach((child, i) => (before[i] ? patch(before[i], child) : old.append(child)));
  before.slice(after.length).forEach((child) => child.remove());
}

function showAge() {
  const age = Date.now() - checkedAt;
  const stale = failed || age > staleMs;
  const text = age < 120000 ? `${Math.round(age / 1000)} s` : `${Math.round(age / 60000)} min`;
  document.getElementById("age").textContent = `checked ${text} ago`;
  document.getElementById("stale").hidden = !stale;
  document.body.classList.toggle("stale", stale);
  document.title = stale ? title.replace(/^[^·]*/, "Unknown ") : title;
  if (!stale) return;
  for (const verdict of live.querySelectorAll(".verdict:not(.neutral), #health .badge:not(.neutral)")) {
    verdict.textContent = "Unknown";
    verdict.classList.add("neutral");
  }
}

async function update() {
  const address = location.href;
  try {
    const response = await fetch(address, { headers: { "Tae-Refresh": "1" }, signal: AbortSignal.timeout(staleMs) });
    if (!response.ok) throw new Error(response.statusText);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (address !== location.href) return; // the filter has changed meanwhile
    patch(live, page.getElementById("live"));
    title = page.title;
    checkedAt = Date.now() - live.dataset.age;
    failed = false;
  } catch {
    failed = true;
  }
  showAge();
}

async function refresh() {
  await update();
  setTimeout(refresh, refreshMs);
}

// Loading a new page would scroll to its top, and take the focus from the filter.
live.addEventListener("submit", (event) => {
  if (!event.target.matches(".names")) return;
  event.preventDefault();
  history.replaceState(null, "", `?${new URLSearchParams(new FormData(event.target))}`);
  update();
});

live.addEventListener("click", async ({ target }) => {
  if (!target.matches(".command button")) return;
  const code = target.previousElementSibling;
  try {
    await navigator.clipboard.writeText(code.textContent);
    target.textContent = "Copied";
  } catch {
    getSelection().selectAllChildren(code);
    target.textContent = "Selected";
  }
  setTimeout(() => (target.textContent = "Copy"), refreshMs); // no refresh reaches the result of a search
});

showAge();
setInterval(showAge, 1000);
setTimeout(refresh, refreshMs);
