/** What `httpGet` of `http_request.ts` takes and returns. */

export interface HttpOptions {
  /** Ends the request in any phase. It must have a time limit. */
  readonly signal: AbortSignal;
  /** How many bytes of the body are read at most. In a direct request, the headers count too. */
  readonly bytesMax: number;
  readonly headers?: readonly (readonly [name: string, value: string])[];
  /** Further certificates to trust, in PEM. */
  readonly ca?: string | undefined;
  /**
   * Connects directly to the server in the URL, without a proxy, and follows no redirect. Its
   * certificate must be for the name in the Host header, unless `verifiesTls` is `false`.
   */
  readonly direct?: { readonly verifiesTls: boolean };
}

export interface HttpGetResponse {
  readonly status: number;
  /** The status line without the protocol, such as `503 Service Unavailable`. */
  readonly statusText: string;
  readonly location: string | undefined;
  readonly body: Uint8Array;
  /**
   * Whether the body is complete, was cut at `bytesMax`, or was broken off by the server. Only
   * a direct request returns `brokenOff`; other requests fail in that case.
   */
  readonly end: "whole" | "tooLong" | "brokenOff";
}
