/**
 * Finds promises whose rejection nobody would handle. Such a rejection ends the process.
 *
 * A promise floats if it is the value of a statement or of `void`, or if a callback returns it
 * to a caller that expects no result, such as `setTimeout`. It is caught if its chain ends in
 * `catch`. The second argument of `then` is not enough: it does not get what the first throws.
 *
 * Deno's linter does not know types, so this asks TypeScript. A promise that is stored in a
 * variable counts as handled.
 */

import ts from "typescript";

const OPTIONS: ts.CompilerOptions = {
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.Preserve,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  lib: ["lib.esnext.d.ts"],
  types: [],
  allowImportingTsExtensions: true,
  noEmit: true,
  strict: true,
};

/**
 * @param paths the files to look at, with all that they import. One of them must declare the
 * globals of the runtime
 * @returns `path:line: code` for each floating promise
 */
export function floatingPromises(paths: readonly string[]): string[] {
  const host = ts.createCompilerHost(OPTIONS);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  const program = ts.createProgram(paths, OPTIONS, host);
  const checker = program.getTypeChecker();
  const found: string[] = [];
  for (const file of program.getSourceFiles()) {
    if (file.isDeclarationFile) continue;
    const visit = (node: ts.Node): void => {
      if (isFloating(node, checker)) {
        const { line } = file.getLineAndCharacterOfPosition(node.getStart());
        const [code] = node.getText().split("\n");
        found.push(`${file.fileName}:${line + 1}: ${code}`);
      }
      ts.forEachChild(node, visit);
    };
    visit(file);
  }
  return found;
}

function isFloating(node: ts.Node, checker: ts.TypeChecker): boolean {
  if (ts.isExpressionStatement(node) || ts.isVoidExpression(node)) {
    return mayReject(node.expression, checker);
  }
  if (!ts.isArrowFunction(node)) return false;
  const isAsync = ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Async;
  return (isAsync !== 0 ||
    !ts.isBlock(node.body) && mayReject(node.body, checker)) &&
    isResultIgnored(node, checker);
}

/** Whether a value may be a promise without a `catch`. */
function mayReject(value: ts.Expression, checker: ts.TypeChecker): boolean {
  if (ts.isParenthesizedExpression(value)) {
    return mayReject(value.expression, checker);
  }
  if (ts.isConditionalExpression(value)) {
    return mayReject(value.whenTrue, checker) ||
      mayReject(value.whenFalse, checker);
  }
  if (ts.isBinaryExpression(value)) {
    const { kind } = value.operatorToken;
    const isStored = kind >= ts.SyntaxKind.FirstAssignment &&
      kind <= ts.SyntaxKind.LastAssignment;
    return !isStored && mayReject(value.right, checker);
  }
  if (!ts.isCallExpression(value) && !ts.isNewExpression(value)) return false;
  const callee = value.expression;
  if (ts.isPropertyAccessExpression(callee)) {
    const [first, second] = value.arguments?.map((each) => each.getText()) ??
      [];
    if (callee.name.text === "catch") return false;
    // `then(end, end)` is the usual way to learn that a promise has settled.
    if (callee.name.text === "then" && first === second) return false;
    if (callee.name.text === "finally") {
      return mayReject(callee.expression, checker);
    }
  }
  const type = checker.getTypeAtLocation(value);
  return membersOf(type).some((each) => each.getProperty("then") !== undefined);
}

function isResultIgnored(
  callback: ts.ArrowFunction,
  checker: ts.TypeChecker,
): boolean {
  const expected = checker.getContextualType(callback);
  const signatures = expected === undefined
    ? []
    : membersOf(expected).flatMap((each) => each.getCallSignatures());
  return signatures.length > 0 &&
    signatures.every((each) => each.getReturnType().flags & ts.TypeFlags.Void);
}

function membersOf(type: ts.Type): readonly ts.Type[] {
  return type.isUnion() ? type.types : [type];
}
