"""Prints the public interface of the Python SDK, one fact a line. Parses the sources, so the SDK's dependencies are not needed.

python-surface.py PACKAGE_DIRECTORY

A compatible change only adds lines. For that reason each valid number of positional arguments is a separate fact.
"""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

Function = ast.FunctionDef | ast.AsyncFunctionDef

# The names of environment variables and the default locations.
EXTERNAL_NAME = re.compile(r"MBR_[A-Z_]+|/(run|etc)/\S+")


def is_public(name: str) -> bool:
    return not name.startswith("_") or name.endswith("__")


def describe_calls(name: str, positional: list[str], optional: int, required_keywords: list[str]) -> Iterator[str]:
    for count in range(len(positional) - optional, len(positional) + 1):
        yield f"{name} accepts ({', '.join(positional[:count] + [f'{keyword}=' for keyword in required_keywords])})"


def describe_function(name: str, function: Function, is_method: bool) -> Iterator[str]:
    decorators = [ast.unparse(each) for each in function.decorator_list]
    kind = "coroutine" if isinstance(function, ast.AsyncFunctionDef) else "function"
    yield f"{name} is a {' '.join([*decorators, kind])}"
    if function.returns:
        yield f"{name} returns {ast.unparse(function.returns)}"
    arguments = function.args
    receivers = int(is_method and "staticmethod" not in decorators)
    positional = [each.arg for each in arguments.posonlyargs + arguments.args][receivers:]
    keywords = dict(zip((each.arg for each in arguments.kwonlyargs), arguments.kw_defaults, strict=True))
    yield from describe_calls(name, positional, len(arguments.defaults), [key for key, default in keywords.items() if not default])
    for parameter in (arguments.args + arguments.kwonlyargs)[receivers:]:
        yield f"{name} takes the keyword {parameter.arg}"
    for key, default in [*zip(reversed(positional), reversed(arguments.defaults), strict=False), *keywords.items()]:
        if default:
            yield f"{name} {key} defaults to {ast.unparse(default)}"


def describe_fields(name: str, definition: ast.ClassDef) -> Iterator[str]:
    fields = [each for each in definition.body if isinstance(each, ast.AnnAssign)]
    for field in fields:
        if is_public(ast.unparse(field.target)):
            yield f"{name}.{ast.unparse(field.target)} is a {ast.unparse(field.annotation)}"
            if field.value:
                yield f"{name}.{ast.unparse(field.target)} defaults to {ast.unparse(field.value)}"
    for decorator in definition.decorator_list:
        yield f"{name} is a {ast.unparse(decorator)}"
        yield from describe_calls(name, [ast.unparse(each.target) for each in fields], sum(bool(each.value) for each in fields), [])


def describe_class(name: str, definition: ast.ClassDef, internal_classes: dict[str, ast.ClassDef]) -> Iterator[str]:
    for base in definition.bases:
        if internal := internal_classes.get(ast.unparse(base).partition("[")[0]):
            yield from describe_class(name, internal, internal_classes)
        else:
            yield f"{name} derives from {ast.unparse(base)}"
    yield from describe_fields(name, definition)
    for member in definition.body:
        if isinstance(member, Function) and is_public(member.name):
            # Only the package can call a constructor that needs an internal object.
            if not internal_classes.keys() & {node.id for node in ast.walk(member.args) if isinstance(node, ast.Name)}:
                yield from describe_function(f"{name}.{member.name}", member, is_method=True)
        elif isinstance(member, ast.Assign) and is_public(ast.unparse(member.targets[0])):
            yield f"{name}.{ast.unparse(member)}"
    for node in ast.walk(definition):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store(), attr=attribute) if is_public(attribute):
                yield f"{name}.{attribute} is an attribute"


def describe_constants(module: ast.Module, exported: list[str]) -> Iterator[str]:
    for node in ast.walk(module):
        match node:
            case ast.Constant(value=str(text)) if EXTERNAL_NAME.fullmatch(text):
                yield f"the package uses {text}"
            case ast.Dict(keys=keys, values=values):
                for key, value in zip(keys, values, strict=True):
                    if key and isinstance(value, ast.Name) and value.id in exported and value.id.endswith("Error"):
                        yield f"{ast.unparse(key)} raises {value.id}"


def describe_package(directory: Path) -> Iterator[str]:
    modules = {file.stem: ast.parse(file.read_text(encoding="utf-8")) for file in directory.glob("*.py")}
    root = modules["__init__"].body
    exported = next(
        ast.literal_eval(each.value) for each in root if isinstance(each, ast.Assign) and ast.unparse(each.targets[0]) == "__all__"
    )
    classes = [each for module in modules.values() for each in module.body if isinstance(each, ast.ClassDef)]
    internal_classes = {each.name: each for each in classes if each.name not in exported}
    for module in modules.values():
        yield from describe_constants(module, exported)
    for statement in root:
        if isinstance(statement, ast.ImportFrom) and statement.level and statement.module:
            for alias in statement.names:
                if (name := alias.asname or alias.name) in exported:
                    yield from describe_export(name, alias.name, modules[statement.module], internal_classes)


def describe_export(name: str, defined_as: str, module: ast.Module, internal_classes: dict[str, ast.ClassDef]) -> Iterator[str]:
    yield f"{name} is exported"
    for definition in module.body:
        if isinstance(definition, ast.ClassDef) and definition.name == defined_as:
            yield from describe_class(name, definition, internal_classes)
        elif isinstance(definition, Function) and definition.name == defined_as:
            yield from describe_function(name, definition, is_method=False)
        elif isinstance(definition, ast.Assign) and ast.unparse(definition.targets[0]) == defined_as:
            yield from (f"{name} can be {part}" for part in ast.unparse(definition.value).split(" | "))


print(*sorted(set(describe_package(Path(sys.argv[1])))), sep="\n")
