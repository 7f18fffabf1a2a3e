"""Finds what an implementation could omit from the pages' code, and gives each such check a switch."""
import ast
from typing import NamedTuple


class Check(NamedTuple):
    kind: str  # "require", "call" or "part"
    page: str
    line: int
    function: str
    text: str

    def __str__(self):
        return f"{self.page}.md:{self.line}: `{self.text}` in {self.function}"

    def name(self):
        """Identifies the check in IMPLIED, whatever its line."""
        return self.page, self.function, self.text


# The checks whose deletion no vector can notice, because another one refuses the same input with the same error.
IMPLIED = {
    ("tae1", "parse", "source_epoch(ks, source)"): "Whoever parses a header computes its identity, which makes the same call.",
}


def calls(node, name):
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == name


def parts_of(condition):
    """Splits a condition into those that must all hold."""
    match condition:
        case ast.BoolOp(ast.And(), values):
            return [part for value in values for part in parts_of(value)]
        case ast.IfExp(test, body, orelse):
            holds = ast.Constant(True)
            return ([ast.IfExp(test, part, holds) for part in parts_of(body)]
                    + [ast.IfExp(test, holds, part) for part in parts_of(orelse)])
        case ast.Compare(left, [ast.NotIn()], [ast.Tuple(values)]):
            return [ast.Compare(left, [ast.NotEq()], [value]) for value in values]
        case ast.Compare(left, [ast.GtE()], right) if calls(left, "min"):
            return [ast.Compare(value, [ast.GtE()], right) for value in left.args]
        case ast.Compare(left, operators, rest):
            return [ast.Compare(a, [operator], [b]) for a, operator, b in zip([left] + rest, operators, rest)]
    return [condition]


class Switches(ast.NodeTransformer):
    """Replaces each check of a page by `unless_deleted(check, lambda: ...)`, and lists them in self.checks."""

    def __init__(self, page):
        self.page, self.function, self.checks = page, None, []

    def switch(self, kind, line, text, expression):
        check = Check(kind, self.page, line, self.function, text)
        self.checks.append(check)
        delayed = ast.Lambda(ast.arguments([], [], None, [], [], None, []), expression)
        return ast.Call(ast.Name("unless_deleted", ast.Load()), [ast.Constant(tuple(check)), delayed], [])

    def switch_parts(self, condition):
        parts = parts_of(condition)
        if len(parts) == 1:
            return condition
        return ast.BoolOp(ast.And(), [self.switch("part", condition.lineno, ast.unparse(part), part) for part in parts])

    def visit_FunctionDef(self, node):
        outer, self.function = self.function, node.name
        self.generic_visit(node)
        self.function = outer
        return node

    def visit_Expr(self, node):
        # A function whose result is dropped is there to fail. A method, such as append, is not.
        call, text = node.value, ast.unparse(node)
        if calls(call, "require"):
            call.args[0] = self.switch_parts(call.args[0])
            node.value = self.switch("require", node.lineno, text, call)
        elif isinstance(call, ast.Call) and not isinstance(call.func, ast.Attribute):
            node.value = self.switch("call", node.lineno, text, call)
        return node

    def visit_Return(self, node):
        self.generic_visit(node)
        if isinstance(node.value, ast.BoolOp):
            node.value = self.switch_parts(node.value)
        return node

    def visit_Call(self, node):
        if calls(node, "succeeds"):
            return self.switch("call", node.lineno, ast.unparse(node), node)
        return self.generic_visit(node)
