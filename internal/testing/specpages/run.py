"""Runs the code of the specification's core pages against the vectors, and then deletes each check in turn.

Usage: /usr/bin/python3 -B run.py
"""
import ast
import re
import sys
import traceback
from collections import Counter, defaultdict
from functools import cache

import groups
import keygen_cases
import notation
import object_cases
import tae3_cases
from vectors import ROOT, TESTS, load

PAGES = ["tae1", "tae3", "streams", "layered", "keygen"]


@cache
def text_of(page):
    return (ROOT / "docs" / "spec" / f"{page}.md").read_text()


def code_of(page, suite):
    """Returns the blocks of a page that apply to a suite, on the lines that they have in the page."""
    code = ""
    for block in re.finditer(r"(?ms)^```python\n(.*?)^```", text_of(page)):
        if suite == 3 or not (page == "tae3" or block[1].startswith("# TAE3\n")):
            line = text_of(page).count("\n", 0, block.start(1))
            code += "\n" * (line - code.count("\n")) + block[1]
    return code


def is_check(node):
    return isinstance(node, ast.Expr) and ast.unparse(node).startswith("require(")


class Deletion(ast.NodeTransformer):
    def __init__(self, line):
        self.line = line

    def visit_Expr(self, node):
        return ast.copy_location(ast.Pass(), node) if node.lineno == self.line else node


@cache
def compiled(page, suite, deleted_line):
    return compile(Deletion(deleted_line).visit(ast.parse(code_of(page, suite))), page, "exec")


class Specification:
    """The functions of the pages, in self[1] for TAE1 and in self[3] for TAE3."""

    def __init__(self, deleted=(None, None)):
        self.failed_checks = set()
        self.suites = {}
        for suite in (1, 3):
            self.suites[suite] = functions = notation.Record(require=self.require)
            for module in (notation, groups):
                vars(functions).update((name, getattr(module, name)) for name in module.__all__)
            for page in PAGES:
                exec(compiled(page, suite, deleted[1] if page == deleted[0] else None), vars(functions))

    def __getitem__(self, suite):
        return self.suites[suite]

    def require(self, condition, error):
        if not condition:
            caller = sys._getframe(1)
            self.failed_checks.add((caller.f_code.co_filename, caller.f_lineno))
            raise error(f"{caller.f_code.co_filename}.md:{caller.f_lineno}")


def checks():
    """Returns the page and line of every require."""
    return [(page, node.lineno) for page in PAGES for node in ast.walk(ast.parse(code_of(page, 3))) if is_check(node)]


def table_faults():
    """Every check has a letter, and the letters of a page are those of its table."""
    for page, line in checks():
        if not re.search(r"# [A-Z]$", text_of(page).split("\n")[line - 1]):
            yield f"{page}.md:{line}: the check has no letter"
    for page in PAGES:
        rules, table = text_of(page).split("## Why each check is there")
        used = {a or b for a, b in re.findall(r"(?m)  # ([A-Z])$| \(([A-Z])\)", rules)}
        rows = re.findall(r"(?m)^\| ([A-Z]) \|", table)
        if rows != sorted(used):
            yield f"{page}.md: the table has the rows {rows}, but the page uses {sorted(used)}"


def failure(spec, test, vector):
    try:
        test(spec, vector)
    except Exception:
        return traceback.format_exc()
    return None


def main():
    assert keygen_cases and object_cases and tae3_cases  # importing them has filled TESTS
    faults, spec = list(table_faults()), Specification()
    spec[1].example()

    counts, refused_by = Counter(), defaultdict(list)
    for file, test, only in TESTS:
        for index, vector in enumerate(load(file)):
            if only and not only(vector):
                continue
            spec.failed_checks.clear()
            if trace := failure(spec, test, vector):
                faults.append(f"{file}, vector {index} ({vector.get('what')}):\n{trace}")
            counts[file] += 1
            for check in spec.failed_checks:
                refused_by[check].append((test, vector))
    for file, count in counts.items():
        print(f"{count:4} {file}")
    print(f"{counts.total()} vectors in {len(counts)} files")
    if faults:
        return faults

    # Deleting a check can change only the vectors that it has refused.
    for page, line in checks():
        weakened = Specification(deleted=(page, line))
        if not any(failure(weakened, test, vector) for test, vector in refused_by[page, line]):
            faults.append(f"{page}.md:{line}: no vector fails without this check; add one to testdata/conformance")
    print(f"{len(checks())} checks deleted, of which {len(faults)} failed no vector")
    return faults


if __name__ == "__main__":
    sys.exit("\n".join(main()) or None)
