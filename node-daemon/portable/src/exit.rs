//! Exit codes of the tools, and what they mean.

pub const OK: u8 = 0;
pub const ERROR: u8 = 1;
pub const INVALID: u8 = 2;
pub const UNSUPPORTED: u8 = 3;
pub const PERMISSION: u8 = 4;
pub const NOT_CONFIGURED: u8 = 6;
pub const USAGE: u8 = 64;
pub const DATA: u8 = 65;
pub const NO_INPUT: u8 = 66;
pub const NO_HOST: u8 = 68;
pub const SOFTWARE: u8 = 70;
pub const OS: u8 = 71;
pub const CANNOT_CREATE: u8 = 73;
pub const IO: u8 = 74;
pub const PROTOCOL: u8 = 76;
pub const CONFIGURATION: u8 = 78;
pub const DISCONNECTED: u8 = 102;
pub const OLD: u8 = 103;
pub const DIGEST: u8 = 104;
pub const NO_SUCH: u8 = 105;
pub const QUORUM: u8 = 106;
pub const UNSAFE: u8 = 107;
pub const EXISTS: u8 = 108;
pub const MULTIPLE: u8 = 109;
pub const EXPIRED: u8 = 110;
pub const NOT_YET: u8 = 111;
pub const TIMEOUT: u8 = 124;

/// All codes, with the names under which Pacemaker's tools document them, and what they mean.
pub const ALL: [(u8, &str, &str); 44] = [
    (0, "CRM_EX_OK", "OK"),
    (1, "CRM_EX_ERROR", "Error occurred"),
    (2, "CRM_EX_INVALID_PARAM", "Invalid parameter"),
    (3, "CRM_EX_UNIMPLEMENT_FEATURE", "Unimplemented"),
    (4, "CRM_EX_INSUFFICIENT_PRIV", "Insufficient privileges"),
    (5, "CRM_EX_NOT_INSTALLED", "Not installed"),
    (6, "CRM_EX_NOT_CONFIGURED", "Not configured"),
    (7, "CRM_EX_NOT_RUNNING", "Not running"),
    (8, "CRM_EX_PROMOTED", "Promoted"),
    (9, "CRM_EX_FAILED_PROMOTED", "Failed in promoted role"),
    (64, "CRM_EX_USAGE", "Incorrect usage"),
    (65, "CRM_EX_DATAERR", "Invalid data given"),
    (66, "CRM_EX_NOINPUT", "Input file not available"),
    (67, "CRM_EX_NOUSER", "User does not exist"),
    (68, "CRM_EX_NOHOST", "Host does not exist"),
    (69, "CRM_EX_UNAVAILABLE", "Necessary service unavailable"),
    (70, "CRM_EX_SOFTWARE", "Internal software bug"),
    (71, "CRM_EX_OSERR", "Operating system error occurred"),
    (72, "CRM_EX_OSFILE", "System file not available"),
    (73, "CRM_EX_CANTCREAT", "Cannot create output file"),
    (74, "CRM_EX_IOERR", "I/O error occurred"),
    (75, "CRM_EX_TEMPFAIL", "Temporary failure, try again"),
    (76, "CRM_EX_PROTOCOL", "Protocol violated"),
    (77, "CRM_EX_NOPERM", "Insufficient privileges"),
    (78, "CRM_EX_CONFIG", "Invalid configuration"),
    (100, "CRM_EX_FATAL", "Fatal error occurred, will not respawn"),
    (101, "CRM_EX_PANIC", "System panic required"),
    (102, "CRM_EX_DISCONNECT", "Not connected"),
    (103, "CRM_EX_OLD", "Update was older than existing configuration"),
    (104, "CRM_EX_DIGEST", "Digest mismatch"),
    (105, "CRM_EX_NOSUCH", "No such object"),
    (106, "CRM_EX_QUORUM", "Quorum required"),
    (107, "CRM_EX_UNSAFE", "Operation not safe"),
    (108, "CRM_EX_EXISTS", "Requested item already exists"),
    (109, "CRM_EX_MULTIPLE", "Multiple items match request"),
    (110, "CRM_EX_EXPIRED", "Requested item has expired"),
    (111, "CRM_EX_NOT_YET_IN_EFFECT", "Requested item is not yet in effect"),
    (112, "CRM_EX_INDETERMINATE", "Could not determine status"),
    (113, "CRM_EX_UNSATISFIED", "Not applicable under current conditions"),
    (114, "CRM_EX_NO_DC", "DC is not yet elected"),
    (124, "CRM_EX_TIMEOUT", "Timeout occurred"),
    (190, "CRM_EX_DEGRADED", "Service is active but might fail soon"),
    (191, "CRM_EX_DEGRADED_PROMOTED", "Service is promoted but might fail soon"),
    (193, "CRM_EX_NONE", "No exit status available"),
];

/// What a code means.
pub fn text(code: u8) -> &'static str {
    let known = ALL.iter().find(|(known, ..)| *known == code);
    match (known, code) {
        (Some((.., text)), _) => text,
        (None, 255) => "Error occurred",
        (None, 129..) => "Interrupted by signal",
        (None, _) => "Unknown exit status",
    }
}

/// The exit code for a code of the CIB manager.
pub fn of_cib(code: i32) -> u8 {
    match code {
        0 => OK,
        -1 | -13 => PERMISSION,
        -2 | -6 | -19 => NO_SUCH,
        -17 => EXISTS,
        -22 => SOFTWARE,
        -62 | -110 => TIMEOUT,
        -71 => PROTOCOL,
        -93 | -95 => UNSUPPORTED,
        -107 | -111 => DISCONNECTED,
        -202 => QUORUM,
        -203 => CONFIGURATION,
        -205 => OLD,
        -210 => CANNOT_CREATE,
        -211 => CONFIGURATION,
        _ => ERROR,
    }
}

/// The text for a code of the CIB manager.
pub fn text_of_cib(code: i32) -> &'static str {
    match code {
        0 => "OK",
        -1 => "Operation not permitted",
        -2 => "No such file or directory",
        -6 => "No such device or address",
        -7 => "The XPath expression exceeds the limit of visited nodes",
        -13 => "Permission denied",
        -17 => "File exists",
        -22 => "Invalid argument",
        -62 | -110 => "Timer expired",
        -71 => "Protocol error",
        -90 => "Message too long: a request or an answer may have 32 MiB",
        -93 => "Protocol not supported",
        -95 => "Operation not supported",
        -107 => "Transport endpoint is not connected",
        -111 => "Connection refused",
        -202 => "Operation requires quorum",
        -203 => "Update does not conform to the configured schema",
        -205 => "Update was older than existing configuration",
        -206 => "Application of update diff failed",
        -210 => "Could not save new configuration to disk",
        -211 => "Schema is already the latest available",
        _ => "Unknown error",
    }
}
