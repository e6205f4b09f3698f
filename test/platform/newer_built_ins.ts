/**
 * Finds the built-ins in TypeScript files that Node 20 lacks, without running the code.
 *
 * It finds every global that is neither in ES2023 nor in `NODE_GLOBALS`, and every property that
 * only TypeScript's declarations of later editions have. It does not find new members of web
 * classes, nor a property of a value that comes from a `node:` module or has the type `any`.
 */

import { basename } from "node:path";
import ts from "typescript";

/** Before you add a name, check that Node 20.19 has it without a flag. */
const NODE_GLOBALS: ReadonlySet<string> = new Set([
  ...["AbortController", "AbortSignal", "atob", "btoa", "clearInterval"],
  ...["clearTimeout", "CompressionStream", "console", "crypto"],
  ...["DecompressionStream", "DOMException", "fetch", "Headers"],
  ...["MessageChannel", "performance", "queueMicrotask", "ReadableStream"],
  ...["Response", "setInterval", "setTimeout", "structuredClone"],
  ...["TextDecoder", "TextDecoderStream", "TextEncoder", "URL"],
  ...["URLSearchParams", "process"],
]);
/** The language has these, so no file declares them. */
const UNDECLARED: ReadonlySet<string> = new Set(["globalThis", "undefined"]);
/** Properties of later editions that Node 20 has, or that the result of our `deferred` has. */
const EARLY_PROPERTIES: ReadonlySet<string> = new Set([
  ...["asyncDispose", "dispose", "isWellFormed", "toWellFormed"],
  ...["promise", "reject", "resolve"],
]);
/** TypeScript's files for the editions up to ES2023, and for all editions. */
const OLD_EDITION = /^lib\.es(5|201\d|202[0-3])\./;
const EDITION = /^lib\.es/;

/** @returns for each of the files, the name at each use of a built-in that Node 20 lacks */
export function newerBuiltInsIn(
  paths: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
    lib: ["lib.esnext.d.ts", "lib.dom.d.ts"],
    // Deno's cache may not have the types of Node.
    types: [],
  };
  const program = ts.createProgram(paths, options, {
    ...ts.createCompilerHost(options),
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
  });
  const checker = program.getTypeChecker();
  // Asking for the type of every property would take several times as long.
  const candidates = newerPropertyNames(program);

  const isNewerGlobal = (name: string): boolean => {
    if (NODE_GLOBALS.has(name) || UNDECLARED.has(name)) return false;
    const { valueDeclaration } =
      checker.resolveName(name, undefined, ts.SymbolFlags.Value, false) ?? {};
    return !valueDeclaration || !OLD_EDITION.test(fileOf(valueDeclaration));
  };
  const isNewerProperty = (owner: ts.Node, name: string): boolean => {
    if (!candidates.has(name)) return false;
    const type = checker.getTypeAtLocation(owner).getNonNullableType();
    return (type.isUnion() ? type.types : [type]).some((each) =>
      checker.getApparentType(each).getProperty(name)?.declarations
        ?.every((declaration) => isNewerEdition(fileOf(declaration)))
    );
  };
  const newerNameAt = (node: ts.Node): string | undefined => {
    if (ts.isIdentifier(node) && isVariable(node)) {
      const { text } = node;
      const meaning = ts.SymbolFlags.Value | ts.SymbolFlags.Alias;
      const isOwn = checker.resolveName(text, node, meaning, true);
      return !isOwn && isNewerGlobal(text) ? text : undefined;
    }
    const [owner, name] = propertyAt(node) ?? [];
    if (owner === undefined || name === undefined) return undefined;
    const isNewer = ts.isIdentifier(owner) && owner.text === "globalThis"
      ? isNewerGlobal(name)
      : isNewerProperty(owner, name);
    return isNewer ? name : undefined;
  };

  return new Map(paths.map((path) => {
    const names: string[] = [];
    const visit = (node: ts.Node): void => {
      if (isErased(node)) return;
      const name = newerNameAt(node);
      if (name !== undefined) names.push(name);
      ts.forEachChild(node, visit);
    };
    visit(program.getSourceFile(path) as ts.SourceFile);
    return [path, names];
  }));
}

function fileOf(node: ts.Node): string {
  return basename(node.getSourceFile().fileName);
}

function isNewerEdition(file: string): boolean {
  return EDITION.test(file) && !OLD_EDITION.test(file);
}

/** The names of all members that the later editions declare, on any class. */
function newerPropertyNames(program: ts.Program): ReadonlySet<string> {
  const names = new Set<string>();
  const visit = (node: ts.Node): void => {
    const name = ts.getNameOfDeclaration(node as ts.Declaration);
    if (name && ts.isIdentifier(name) && !ts.isParameter(node)) {
      names.add(name.text);
    }
    ts.forEachChild(node, visit);
  };
  program.getSourceFiles().filter((file) => isNewerEdition(fileOf(file)))
    .forEach(visit);
  return names.difference(EARLY_PROPERTIES);
}

/** Whether a node has no code that runs. */
function isErased(node: ts.Node): boolean {
  return ts.isTypeNode(node) && !ts.isExpressionWithTypeArguments(node) ||
    ts.isHeritageClause(node) &&
      node.token === ts.SyntaxKind.ImplementsKeyword ||
    ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node) ||
    ts.isImportDeclaration(node) || ts.isExportDeclaration(node);
}

/** Whether an identifier refers to a variable, instead of naming a property or a declaration. */
function isVariable(node: ts.Identifier): boolean {
  if (ts.isShorthandPropertyAssignment(node.parent)) return true;
  const parent: ts.Node & {
    readonly name?: ts.Node;
    readonly propertyName?: ts.Node;
    readonly label?: ts.Node;
  } = node.parent;
  return ![parent.name, parent.propertyName, parent.label].includes(node);
}

/** The property that a node reads, as in `a.b`, `a["b"]` or `const { b } = a`. */
function propertyAt(
  node: ts.Node,
): readonly [owner: ts.Node, name: string] | undefined {
  if (ts.isPropertyAccessExpression(node)) {
    return [node.expression, node.name.text];
  }
  if (
    ts.isElementAccessExpression(node) &&
    ts.isStringLiteral(node.argumentExpression)
  ) return [node.expression, node.argumentExpression.text];
  if (ts.isBindingElement(node) && ts.isObjectBindingPattern(node.parent)) {
    const name = node.propertyName ?? node.name;
    if (ts.isIdentifier(name)) return [node.parent, name.text];
  }
  return undefined;
}
