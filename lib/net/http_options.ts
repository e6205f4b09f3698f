/** What `httpGet` of `http_request.ts` takes and returns. */

export interface HttpOptions {
  /** Ends the request in any phase. It must have a time limit. */
  readonly signal: AbortSignal;
  /** Most that is read of the body; in a direct request, of the head and the body together. */
  readonly bytesMax: number;
  readonly headers?: readonly (readonly [name: string, value: string])[];
  /** Further certificates to trust, in PEM. */
  readonly ca?: string | undefined;
  /**
   * Asks the server in the URL itself, without a proxy, and follows no redirect. Its
   * certificate must be for the name in the header Host, unless `verifiesTls` is `false`.
   */
  readonly direct?: { readonly verifiesTls: boolean };
}

export interface HttpAnswer {
  readonly status: number;
  /** The status line without the protocol, such as `503 Service Unavailable`. */
  readonly statusText: string;
  readonly location: string | undefined;
  readonly body: Uint8Array;
  /**
   * Whether the body is all there, longer than was read, or broken off by the server. Only a
   * direct request returns one that is broken off; others fail.
   */
  readonly end: "whole" | "tooLong" | "brokenOff";
}
