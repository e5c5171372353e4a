//! What DLM needs besides its own package. A missing part shows only after a node failure, as frozen locks.

use std::fs;
use std::path::Path;
use std::process::Command;

use cib_model::Document;

use super::Findings;

/// DLM's default fence agent. It loads Pacemaker's client library at run time, so its package does not depend on that.
const AGENT: &str = "/usr/sbin/dlm_stonith";
const LIBRARY: &str = "libstonithd.so.";

pub(super) fn check(cib: Option<&Document>, findings: &mut Findings) {
    let is_configured = cib.into_iter().flat_map(Document::elements).any(|element| {
        element.attribute("provider") == Some("pacemaker")
            && element.attribute("type") == Some("controld")
    });
    if is_configured && !Path::new("/usr/sbin/dlm_controld").exists() {
        findings.warning(
            "CIB: ocf:pacemaker:controld needs dlm_controld; install dlm-controld (dlm on Red Hat)",
        );
    }
    if let Some(problem) = missing_library() {
        findings.warning(problem);
    }
}

/// Describes the missing library, if DLM is running on this host.
pub fn running_without_library() -> Option<String> {
    Path::new("/sys/kernel/config/dlm/cluster").exists().then(missing_library)?
}

fn missing_library() -> Option<String> {
    let agent = fs::read(AGENT).ok()?;
    let installed = Command::new("/sbin/ldconfig")
        .arg("-p")
        .output()
        .ok()
        .filter(|run| run.status.success())?;
    let settings = fs::read_to_string("/etc/dlm/dlm.conf").unwrap_or_default();
    judge(&String::from_utf8_lossy(&agent), &String::from_utf8_lossy(&installed.stdout), &settings)
}

fn judge(agent: &str, installed: &str, settings: &str) -> Option<String> {
    let version = agent.split_once(LIBRARY)?.1.split('\0').next()?;
    let library = format!("{LIBRARY}{version}");
    let fences_otherwise = settings.lines().map(|line| line.replace([' ', '\t'], "")).any(|line| {
        line == "enable_fencing=0"
            || (line.starts_with("device") || line.starts_with("fence_all"))
                && !line.contains("dlm_stonith")
    });
    (!fences_otherwise && !installed.split_whitespace().any(|name| name == library)).then(|| {
        format!(
            "dlm_stonith needs {library}, or GFS2 and lvmlockd stay frozen after a node failure; install \
             libstonithd{version} (pacemaker-libs on Red Hat)"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_that_the_agent_loads_is_needed_unless_dlm_has_its_own_fencing() {
        let agent = "\0libstonithd.so.26\0stonith_api_time\0";
        assert!(
            judge(agent, "\tlibstonithd.so.56 (libc6)", "# device")
                .unwrap()
                .contains("libstonithd26")
        );
        assert_eq!(judge(agent, "\tlibstonithd.so.26 (libc6)", ""), None);
        assert_eq!(judge(agent, "", "fence_all /sbin/fence_scsi"), None);
    }
}
