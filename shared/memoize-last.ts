// Caches a function's result for its most recent input.

/** Inputs are compared with `===`. A call that throws is not cached. */
export function memoizeLast<T, Result>(compute: (input: T) => Result): (input: T) => Result {
  let last: { readonly input: T; readonly result: Result } | undefined;
  return (input) => {
    if (last === undefined || last.input !== input) last = { input, result: compute(input) };
    return last.result;
  };
}
