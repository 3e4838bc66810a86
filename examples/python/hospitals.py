"""Logistic regression in scikit-learn: four hospitals predict heart disease, and no row leaves its hospital."""

import argparse
import sys
from pathlib import Path

import numpy as np
from sklearn.linear_model import SGDClassifier  # type: ignore[import-untyped]
from sklearn.metrics import log_loss  # type: ignore[import-untyped]

import gossamer

HOSPITALS = ["cleveland", "hungarian", "switzerland", "va"]
# Rough means and deviations of the first ten features, on which the hospitals agree beforehand.
TYPICAL = np.array([55, 0.5, 3, 130, 240, 0, 0.5, 140, 0.5, 1])
SPREAD = np.array([10, 0.5, 1, 20, 60, 0.5, 1, 25, 0.5, 1])


def read(folder: Path, client: int, held_out: bool) -> tuple[np.ndarray, np.ndarray]:
    """Returns one hospital's scaled features and diagnoses. Every fifth row is held out."""
    file = folder / f"processed.{HOSPITALS[client]}.data"
    if not file.is_file():
        sys.exit(f"{file} is missing; it is in the Heart Disease set of the UCI Machine Learning Repository")
    rows = np.genfromtxt(file, delimiter=",")
    rows = rows[(np.arange(len(rows)) % 5 == 0) == held_out]
    rows[rows[:, 4] == 0, 4] = np.nan  # cholesterol that was not measured
    return np.nan_to_num((rows[:, :10] - TYPICAL) / SPREAD), rows[:, 13] > 0


def classifier_of(work: gossamer.Work) -> SGDClassifier:
    classifier = SGDClassifier("log_loss", learning_rate="constant", eta0=0.003, random_state=work.seed)
    arrays = work.arrays()
    classifier.coef_, classifier.intercept_ = arrays["coef"].astype(float), arrays["intercept"].astype(float)
    classifier.classes_ = np.array([False, True])
    return classifier


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="holds the processed.*.data files; a site needs only its own")
    parser.add_argument("keys", nargs="*", metavar="KEY=VALUE", help="such as client.id=2")
    role = parser.add_mutually_exclusive_group()
    role.add_argument("--serve", metavar="ADDRESS", help="be the server, such as tcp://127.0.0.1:5555")
    role.add_argument("--join", metavar="ADDRESS", help="be one hospital; without either, simulate all")
    args = parser.parse_intermixed_args()
    keys = dict(key.partition("=")[::2] for key in args.keys)

    def train(work: gossamer.Work) -> None:
        findings, diagnoses = read(args.folder, work.client, held_out=False)
        classifier = classifier_of(work).partial_fit(findings, diagnoses)
        trained = {"coef": classifier.coef_, "intercept": classifier.intercept_}
        work.submit({name: array.astype(np.float32) for name, array in trained.items()}, examples=len(findings))

    def test(work: gossamer.Work) -> dict[str, float]:
        findings, diagnoses = read(args.folder, work.client, held_out=True)
        classifier = classifier_of(work)
        return {"loss": log_loss(diagnoses, classifier.predict_proba(findings), labels=[False, True]),
                "accuracy": classifier.score(findings, diagnoses), "examples": len(findings)}

    model = {"coef": np.zeros((1, 10), np.float32), "intercept": np.zeros(1, np.float32)}
    config = {"run.name": "hospitals", "run.rounds": 20, "data.clients": 4, "cohort.fraction": 1,
              "server.evaluate": "clients"}
    if args.join:
        for work in gossamer.join(args.join, model, config=keys, evaluate_client=test):
            train(work)
        print("coefficients:", model["coef"].round(2))
        return
    if args.serve:
        run = gossamer.serve(model, args.serve, config=[config, keys], listening=print)
    else:
        sizes = [len(read(args.folder, client, held_out=False)[1]) for client in range(len(HOSPITALS))]
        run = gossamer.simulate(train, model, examples=sizes, config=[config, keys], evaluate_client=test)
    print(run.curve("loss"), run, sep="\n")


if __name__ == "__main__":
    main()
