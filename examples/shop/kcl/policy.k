"""What no change may do. A failed assertion ends KCL before it prints anything."""
import settee

enforce = lambda config: settee.Apply, isProduction: bool -> settee.Apply {
    callers = config.access.shop.contracts["shop.AccountService"].call
    assert callers == ["order"], "policy: only order may call shop.AccountService"
    assert all _, job in config.jobs {
        not job.cron or job.timeZone
    }, "policy: a job with a schedule needs a time zone"
    assert not isProduction or all _, file in config.access {
        file.mode == "enforce"
    }, "policy: production must enforce its access rules"
    config
}
