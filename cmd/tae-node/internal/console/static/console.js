const refreshMs = 2500;
const staleMs = 25000; // above the server's waits for a hung node
const live = document.getElementById("live");
let checkedAt = Date.now() - live.dataset.age;
let failed = false;

// Updates in place, so that focus, selections and half-typed filters survive.
function patch(old, next) {
  if (old.isEqualNode(next)) return;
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
  if (!stale) return;
  for (const verdict of live.querySelectorAll(".verdict:not(.neutral), #health .badge:not(.neutral)")) {
    verdict.textContent = "Unknown";
    verdict.classList.add("neutral");
  }
}

async function refresh() {
  try {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(staleMs) });
    if (!response.ok) throw new Error(response.statusText);
    patch(live, new DOMParser().parseFromString(await response.text(), "text/html").getElementById("live"));
    checkedAt = Date.now() - live.dataset.age;
    failed = false;
  } catch {
    failed = true;
  }
  showAge();
  setTimeout(refresh, refreshMs);
}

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
});

showAge();
setInterval(showAge, 1000);
setTimeout(refresh, refreshMs);
