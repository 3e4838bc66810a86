#!/usr/bin/python3
"""The files of `gossamer plot`, read by parsers of HTML and XML. browser_test.py tries the page itself."""

import html.parser
import json
import os
import unittest
import xml.etree.ElementTree

import made_runs

# Names of folders, and the text that a reader is to see.
NAMES = {name: name for name in ("x]]>y", "p&#x41;q", "&amp;", "<script>1", '" onclick="1', "<!--", "it's `id` @a",
                                 "a\\nb\\U+0041", "{x}_1^2", "Δοκιμή 試験")}
NAMES.update({os.fsdecode(raw): seen for raw, seen in {
    b"caf\xe9": "caf\ufffd", b"cut\xe5\xae": "cut\ufffd\ufffd", b"half\xed\xa0\x80": "half" + 3 * "\ufffd",
    b"last\xef\xbf\xbf": "last\ufffd", b"long\xe0\x80\xbc": "long" + 3 * "\ufffd", b"bell\x07": "bell\ufffd"}.items()})


class Page(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.elements = []
        self.feed(path.read_bytes().decode())

    def handle_starttag(self, tag, attributes):
        self.elements.append({"tag": tag, "text": "", **dict(attributes)})

    def handle_data(self, data):
        if self.elements:
            self.elements[-1]["text"] += data

    def all(self, tag, field="text"):
        return [element[field].rstrip("\n") for element in self.elements if element["tag"] == tag]


def texts_in(svg):
    return ["".join(text.itertext()).strip() for text in xml.etree.ElementTree.parse(svg).findall(".//{*}text")]


class Plots(made_runs.MadeRuns):
    def test_a_page_has_means_bands_and_configurations_and_refers_to_nothing(self):
        runs = [self.make_run(f"ours-seed{seed}", [0.1, last], {"run.seed": seed, "client.lr": 0.5})
                for seed, last in ((10, 0.5), (11, 0.6), (12, 0.7))]
        runs.append(self.make_run("other", [None, 0.25], {"client.lr": 2}))
        edited = runs[1] / "config.ini"
        edited.write_text(edited.read_text(), encoding="utf-16", newline="\r\n")
        page = Page(self.plot("page.html", *runs, "--x", "steps,bytes"))
        self.assertEqual(page.all("span"), ["ours, 3 seeds", "other"])
        self.assertEqual(page.all("canvas", "data-x"), ["steps per client", "traffic (kB)"])
        self.assertEqual(json.loads(page.all("canvas", "data-curves")[0]),
                         [[0, [[5, 10], [10, 60]], [[5, 10, 10], [10, 50, 70]]], [1, [[10, 25]], []]])
        self.assertEqual(page.all("th"), ["series", "client.lr", "run.seed", "series", "test accuracy (%)"])
        self.assertEqual(page.all("td"), ["ours, 3 seeds", "0.5", "10, 11, 12", "other", "2", "1",
                                          "ours, 3 seeds", "60 ± 10", "other", "25"])
        self.assertIn((runs[3] / "config.ini").read_text().strip(), page.all("pre"))
        self.assertIn("Chart.js v", page.all("script")[0])
        self.assertIn("Permission is hereby granted", page.all("pre")[-1])
        self.assertEqual([e[key] for e in page.elements for key in ("src", "href") if key in e], ["data:,"])
        self.assertNotRegex(page.all("style")[0], r"url\(|@import")

    def test_names_and_configurations_stay_text(self):
        runs = [self.make_run(name, [0.5, 0.6], {"data.path": f"</pre></script><img>{number}"})
                for number, name in enumerate(NAMES)]
        page = Page(self.plot("page.html", *runs))
        self.assertEqual(page.all("span"), list(NAMES.values()))
        self.assertEqual((len(page.all("script")), page.all("img")), (2, []))
        self.assertIn("</pre></script><img>3", page.all("td"))
        self.assertFalse([element for element in page.elements if "onclick" in element])

    def test_names_stay_text_in_pictures(self):
        runs = [self.make_run(name, [0.5, 0.6], {"client.lr": number}) for number, name in enumerate(NAMES, 1)]
        svg = self.plot(os.fsdecode(b"it's\n\xff.svg"), *runs)
        self.assertEqual(texts_in(svg)[-len(NAMES):], list(NAMES.values()))

    def test_labels_are_cut_between_letters(self):
        runs = [self.make_run(name, [0.5], {"run.seed": seed}) for seed, name in enumerate(("δοκιμή-α", "δοκιμή-β"))]
        runs.append(self.make_run("始" + "試" * 70 + "終", [0.5], {"client.lr": 2}))
        seeds, long = texts_in(self.plot("a.svg", *runs))[-2:]
        self.assertEqual(seeds, "δοκιμή, 2 seeds")
        self.assertRegex(long, "^始試{15,22}…試{15,22}終$")

    def test_a_short_logarithmic_axis_has_several_numbers(self):
        texts = texts_in(self.plot("a.svg", self.make_run("a", [0.805] * 30), "--x", "time", "--log"))
        self.assertEqual([text for text in texts if text.isdigit() and int(text) < 70], ["2", "5", "10", "20", "50"])

    def test_long_ticks_leave_the_axis_label_in_the_picture(self):
        svg = self.plot("a.svg", self.make_run("a", [0.5], train_loss=0.0025), "--y", "train_loss")
        self.assertIn("0.0005", texts_in(svg))
        places = [group.get("transform", "") for group in xml.etree.ElementTree.parse(svg).findall(".//{*}g")]
        (label,) = [place for place in places if "rotate" in place]
        self.assertGreater(float(label.removeprefix("translate(").split(",")[0]), 15)  # the height of its letters

    def test_scores_that_hardly_differ_have_short_ticks(self):
        runs = [self.make_run(name, [0.5] * 10, test_auc=auc) for name, auc in (("a", 0.99991), ("b", 0.99996))]
        texts = texts_in(self.plot("a.svg", *runs, "--y", "test_auc"))
        self.assertEqual([text for text in texts if text.startswith("0.9")],
                         ["0.99", "0.992", "0.994", "0.996", "0.998"])

    def test_the_default_is_the_metric_of_the_run(self):
        ranked = self.make_run("ranked", [0.5], {"run.metric": "auc"}, test_auc=0.75)
        self.assertEqual(self.plot("a.csv", ranked).read_text(), "run,round,test_auc\nranked,1,0.75\n")
        numbers = self.make_run("numbers", [-0.5], test_r2=-0.5, test_rmse=3)
        page = Page(self.plot("a.html", ranked, numbers))
        self.assertRegex("|".join(page.all("canvas", "data-y")), r"^test AUC\|test R[^%]*$")
        self.assertEqual(page.all("td")[-6:], ["ranked", "0.75", "", "numbers", "", "-0.5"])

    def test_energy_is_summed_and_a_run_without_it_is_refused(self):
        run = self.make_run("a", [None, 0.5, 0.75], energy_j=7, energy_computing_j=4, energy_radio_j=2,
                            energy_waiting_j=1)
        self.assertEqual(self.plot("a.csv", run, "--x", "energy").read_text(),
                         "run,round,energy_so_far_j,test_accuracy\na,2,14,0.5\na,3,21,0.75\n")
        error = self.plot("a.svg", run, self.make_run("plain", [0.5]), "--x", "energy", code=2)
        self.assertRegex(error, r"\A.*--x = energy: .*plain .*energy\.modelled = true\n\Z")

    def test_a_run_draws_its_curve(self):
        """The forks of other tests draw none."""
        self.finish(self.start("simulate", f"--run.rounds 2 --run.out {self.top}/run",
                               ("env", "-u", "GOSSAMER_RANK_SOCKET")))
        self.assertIn("loss", texts_in(self.top / "run/curve.svg"))


if __name__ == "__main__":
    unittest.main()
