// The browser of `cargo xtask bench console`. It watches the center until its input ends, and prints what it measured.

import { Person, run } from "./browser.mjs";

await run(async () => {
  const ada = await Person.signIn("ada");
  await ada.sees("Queues, the worst first");
  const bytes = await ada.firstPageBytes();
  await ada.page.evaluate(async () => {
    const { call } = await import("/lib/api.js");
    window.measured = { lags_ms: [], longest_task_ms: 0 };
    new PerformanceObserver((tasks) => {
      measured.longest_task_ms = Math.max(measured.longest_task_ms, ...tasks.getEntries().map((task) => task.duration));
    }).observe({ type: "longtask" });
    const shown = document.querySelector("[data-index]");
    // From before the question for the log's latest entry until the page shows that entry.
    const measure = async () => {
      const began = performance.now();
      const { index } = (await call("Flows.ShowAnnouncement", { consistency: "CONSISTENCY_LINEARIZABLE" })).as_of;
      const observer = new MutationObserver(() => {
        if (Number(shown.dataset.index) < index) return;
        observer.disconnect();
        measured.lags_ms.push(performance.now() - began);
        setTimeout(measure, Math.random() * 250);
      });
      observer.observe(shown, { attributes: true });
    };
    measure();
  });
  console.log("watching");
  for await (const _ of process.stdin);
  console.log(JSON.stringify({ bytes, ...(await ada.page.evaluate("measured")) }));
});
