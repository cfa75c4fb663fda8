"""A model of redis-om for Python. The argument is its data structure, JSON or HASH."""

import sys

from redis_om import Field, HashModel, JsonModel, Migrator

from checks import equal
from support import EARLY_NOTES, NOTES, write_through_kill


class Note({"JSON": JsonModel, "HASH": HashModel}[sys.argv[1]]):
    n: int = Field(index=True, sortable=True)
    # The index has this field twice, as a TAG and as TEXT.
    text: str = Field(index=True, full_text_search=True)
    user: str = Field(index=True)

    class Meta:
        model_key_prefix = "note"


def save(note):
    Note(pk=str(note["n"]), **note).save()


def queries(notes):
    def expect(condition, predicate):
        query = Note.find(condition)
        expected = list(filter(predicate, notes))
        equal(bool(expected), True, f"{query.query} has results")
        equal([found.model_dump(exclude={"pk"}) for found in query.sort_by("n").all()], expected,
              query.query)
        equal(Note.find(condition).count(), len(expected), f"the count of {query.query}")

    expect(Note.text % "owls", lambda note: "owl" in note["text"])
    expect(Note.text % "runs red wol*", lambda note: "red wolf" in note["text"])
    expect(Note.text == NOTES[8]["text"], lambda note: note["n"] == 8)
    expect((Note.text % "grey") & (Note.user == "bob-2") & (Note.n > 10),
           lambda note: "grey" in note["text"] and note["user"] == "bob-2" and note["n"] > 10)
    expect((Note.text % "seal") | (Note.n < 5),
           lambda note: "seal" in note["text"] or note["n"] < 5)
    expect(~(Note.text % "red"), lambda note: "red" not in note["text"])
    expect(Note.user << ["ann-1", "cat-3"], lambda note: note["user"] != "bob-2")
    for condition in (Note.user.startswith("bo"), Note.user.endswith("b-2"),
                      Note.user.contains("ob")):
        expect(condition, lambda note: note["user"] == "bob-2")


def main():
    Migrator().run()
    for note in EARLY_NOTES:
        save(note)
    queries(EARLY_NOTES)
    write_through_kill(Note.db(), save)
    Migrator().run()
    queries(NOTES)
    Note.get("0").update(text="an owl sleeps")
    Note.delete("1")
    queries([{**NOTES[0], "text": "an owl sleeps"}, *NOTES[2:]])


if __name__ == "__main__":
    main()
