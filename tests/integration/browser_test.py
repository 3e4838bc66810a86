#!/usr/bin/python3
"""The page of `gossamer plot` in headless Chromium, which runs in a network namespace without a network."""

import fcntl
import json
import os
import select
import shutil
import subprocess
import sys
import unittest

import fleets
import made_runs

ISOLATED = ["unshare", "--net"] + ([] if os.geteuid() == 0 else ["--map-root-user"])
CHART = "Chart.getChart(document.querySelector('canvas'))"


class Browser:
    """One tab, driven by the DevTools protocol: messages in JSON over the descriptors 3 and 4."""

    def __init__(self, profile):
        (theirs_in, self.commands), (self.answers, theirs_out) = os.pipe(), os.pipe()

        def connect():
            copies = [fcntl.fcntl(end, fcntl.F_DUPFD, 10) for end in (theirs_in, theirs_out)]
            for target, source in enumerate(copies, 3):
                os.dup2(source, target)

        self.process = subprocess.Popen(
            [*ISOLATED, "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
             "--remote-debugging-pipe", f"--user-data-dir={profile}", "about:blank"],
            preexec_fn=connect, close_fds=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(theirs_in)
        os.close(theirs_out)
        self.unread, self.count, self.events, self.session = b"", 0, [], {}
        tab = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **tab)
        for domain in ("Page", "Runtime", "Network", "Log"):
            self.call(domain + ".enable")

    def close(self):
        os.close(self.commands)  # Chromium ends with its pipe
        self.process.wait(fleets.LIMIT_S)
        os.close(self.answers)

    def receive(self):
        while b"\0" not in self.unread:
            more = select.select([self.answers], [], [], fleets.LIMIT_S)[0] and os.read(self.answers, 1 << 20)
            assert more, "Chromium does not answer"
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        self.events.append(json.loads(message))
        return self.events[-1]

    def call(self, method, **params):
        self.count += 1
        message = {"id": self.count, "method": method, "params": params, **self.session}
        os.write(self.commands, json.dumps(message).encode() + b"\0")
        while (answer := self.receive()).get("id") != self.count:
            pass
        assert "error" not in answer, answer
        return answer["result"]

    def heard(self, *methods):
        return [event["params"] for event in self.events if event.get("method") in methods]

    def open(self, page, width, height=900):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.events.clear()
        self.call("Page.navigate", url=page.as_uri())
        while not self.heard("Page.loadEventFired"):
            self.receive()

    def value(self, expression):
        """Evaluated after two frames, when the charts have handled all input."""
        frame = "await new Promise(requestAnimationFrame);"
        answer = self.call("Runtime.evaluate", awaitPromise=True, returnByValue=True,
                           expression=f"(async () => {{ {frame} {frame} return {expression}; }})()")
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def mouse(self, kind, place, button="left", clicks=1):
        self.call("Input.dispatchMouseEvent", type=kind, x=place[0], y=place[1], button=button, clickCount=clicks)

    def drag(self, start, end, clicks=1):
        self.mouse("mouseMoved", start, "none")
        self.mouse("mousePressed", start, clicks=clicks)
        self.mouse("mouseMoved", end)
        self.mouse("mouseReleased", end, clicks=clicks)

    def click(self, selector, times=1):
        box = self.value(f"document.querySelector({selector!r}).getBoundingClientRect().toJSON()")
        middle = (box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
        for clicks in range(1, times + 1):
            self.drag(middle, middle, clicks)

    def place_of(self, x, y):
        """In the first chart."""
        box = self.value(f"{CHART}.canvas.getBoundingClientRect().toJSON()")
        return [box[axis] + self.value(f"{CHART}.scales.{axis}.getPixelForValue({value})")
                for axis, value in (("x", x), ("y", y))]


class Page(made_runs.MadeRuns):
    ODD = "<img src=a onerror=alert(1)>"

    def setUp(self):
        super().setUp()
        # Series k has the mean accuracy (5 k + round)% and the deviation 1%.
        runs = [self.make_run(f"{name}-seed{seed}", [(5 * k + number + seed - 2) / 100 for number in range(1, 41)],
                              {"run.seed": seed, "client.lr": k})
                for k, name in enumerate([f"method {letter}" for letter in "abcdefghijk"] + [self.ODD])
                for seed in (1, 2, 3)]
        self.page = self.plot("page.html", *runs, "--x", "round,bytes")
        self.browser = Browser(self.new_path())
        self.addCleanup(self.browser.close)

    def tearDown(self):
        errors = self.browser.heard("Runtime.exceptionThrown", "Runtime.consoleAPICalled", "Log.entryAdded")
        self.assertEqual(errors, [])
        self.assertEqual([sent["request"]["url"] for sent in self.browser.heard("Network.requestWillBeSent")],
                         [self.page.as_uri()])

    def hover(self, x, y):
        self.browser.mouse("mouseMoved", self.browser.place_of(x, y), "none")
        return self.browser.value(f"{CHART}.tooltip.opacity && {CHART}.tooltip.title.concat("
                                  f"{CHART}.tooltip.body[0].lines)")

    def limits(self):
        return self.browser.value(f"['x', 'y'].flatMap((a) => [{CHART}.scales[a].min, {CHART}.scales[a].max])")

    def visible(self):
        """The number of lines and edges of bands in each chart."""
        return self.browser.value("Object.values(Chart.instances).map((chart) => chart.getVisibleDatasetCount())")

    def test_hover_zoom_and_legend(self):
        browser = self.browser
        browser.open(self.page, 1280)
        self.assertEqual(self.hover(20, 76), [f"{self.ODD}, 3 seeds", "test accuracy (%): 75 ± 1", "round: 20"])

        whole = self.limits()
        browser.drag(browser.place_of(10, 60), browser.place_of(20, 30))
        for limit, expected in zip(self.limits(), (10, 20, 30, 60)):
            self.assertAlmostEqual(limit, expected, delta=0.5)
        self.assertEqual(self.hover(15, 45), ["method g, 3 seeds", "test accuracy (%): 45 ± 1", "round: 15"])
        browser.click(".controls button")
        self.assertEqual(self.limits(), whole)

        self.assertEqual(self.visible(), [36, 36])
        browser.click(".legend button:last-child")
        self.assertEqual(self.visible(), [33, 33])
        self.assertEqual(self.hover(20, 75)[0], "method k, 3 seeds")
        browser.click(".legend button", times=2)
        self.assertEqual(self.visible(), [3, 3])
        browser.click(".controls button:nth-child(2)")
        self.assertEqual(self.visible(), [36, 36])

    def test_a_narrow_screen_needs_no_scrolling_sideways(self):
        self.browser.open(self.page, 360)
        self.browser.value("document.querySelectorAll('details').forEach((details) => { details.open = true; })")
        self.assertLessEqual(self.browser.value("document.documentElement.scrollWidth"), 360)
        self.assertGreater(self.browser.value(f"{CHART}.chartArea.width"), 230)


if __name__ == "__main__":
    if not shutil.which("chromium") or subprocess.run([*ISOLATED, "true"]).returncode != 0:
        print("skipped: needs chromium (scripts/install_deps.sh --slow) and network namespaces")
        sys.exit(77)
    unittest.main()
