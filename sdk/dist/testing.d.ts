import { Likes } from "./server.js";
/** Without options, the service runs tier 1 with text ids, the change feed, top lists and erasure. */
export interface TestOptions {
    /** 1 to 5. Default: that of the configuration file, or 1. */
    tier?: number;
    /** The path of your configuration file. Its backends, addresses and data folder are not used. */
    config?: string;
    /** Overrides keys of the configuration, such as LIKECTL_LIMITS_ENABLED. The test's own LIKECTL_ variables are ignored. */
    env?: Record<string, string>;
    /** The path of likectl. Default: it is looked up in PATH. */
    binary?: string;
}
/** A running service and its client. */
export interface TestService extends Likes {
    /** `url` and `secret` are for an application that calls `new Likes` itself. The secret is in base64. */
    readonly url: string;
    readonly secret: string;
    /** Stops the service and deletes its data. It rejects with the service's log if the service has failed. */
    stop(): Promise<void>;
}
/**
 * Starts an empty service, or rejects with the reason why it cannot. Each service has its own ports and data, so tests
 * may run in parallel. A service that you do not stop ends with the test's process, also if that is killed.
 */
export declare function startService(options?: TestOptions): Promise<TestService>;
