"""Reads the remedies out of a refusal, as a user would."""
import re

KEY = r"[a-z]+\.[a-z_0-9.]*[a-z0-9]"
# "a, b or c". A word before a dot begins the next setting.
VALUES = r"\w+(?:(?:, | or )(?!(?:or|use|with|let|leave)\b)\w+\b(?!\.))*"


def remedies_in(refusal):
    """Returns each remedy that is a setting, as the changed keys; None leaves a key out."""
    reason, _, advice = refusal.partition("; ")
    refused = re.match(KEY, reason)[0]
    remedies = [{refused: None}] if re.search(r"leave (it|\[\w+\]) out", advice) else []
    advice = advice or "".join(re.findall(r"(?:only used|works) with (.*?)(?:, but| only)", reason))
    # Values without a setting belong to the last one that was named.
    advice = re.sub(rf"^expected one of |^use (?={VALUES}$)", re.findall(f"({KEY}) = ", reason)[-1] + " = ", advice)
    for key, values, other, value in re.findall(rf"({KEY}) = ({VALUES})(?:,? with ({KEY}) = (\w+))?", advice):
        remedies += [{key: one, **({other: value} if other else {})} for one in re.split(", | or ", values)]
    return remedies


def followed(settings, remedy, examples):
    """Returns the settings with the remedy: as they are, and without those that came with a changed one."""
    changed = [example for example in examples if example.keys() & remedy.keys()]
    dropped = dict.fromkeys(key for example in changed for key in example)
    ways = [{**settings, **remedy}, {**settings, **dropped, **remedy}]
    return [{key: value for key, value in way.items() if value is not None} for way in ways]
