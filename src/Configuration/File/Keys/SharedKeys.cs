using Membership.ResourceTypes;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys that several resource types have.</summary>
internal static class SharedKeys
{
    public static readonly ConfigurationKey Environment = new("environment", MapOf(Scalar))
    {
        Meaning = "Additional environment variables. `MEMBERSHIP_NODE` and `MEMBERSHIP_RESOURCE` always hold the node name and the "
            + "resource name.",
        RangeText = "a map; names of letters, digits and `_`, not starting with a digit",
        MayHoldSecrets = true,
    };

    public static readonly ConfigurationKey User = new("user", AnyName)
    {
        Meaning = "The user that the programs run as, with that user's supplementary groups, `HOME`, `USER` and `LOGNAME`. A start fails "
            + "on a node that lacks the user; a hook only logs that. For a unit, set `User=` in the unit.",
        DefaultText = "root",
        RangeText = "a name or a numeric id",
    };

    public static readonly ConfigurationKey Group = new("group", AnyName)
    {
        Meaning = "The primary group of the programs. `user` and `group` need `setpriv` from util-linux.",
        DefaultText = "the user's primary group",
        RangeText = "a name or a numeric id",
    };

    public static readonly ConfigurationKey Health = new("health", Map(HealthKeys.Resource))
    {
        Meaning = "A [health check](health-checks.md) by HTTP, HTTPS, TCP or a command. Without one, a service counts as healthy while it "
            + "runs.",
        RangeText = "a map, such as `{ http: \"http://127.0.0.1/\" }`",
    };

    public static readonly ConfigurationKey Check = new("check", Duration(FromSeconds(1), FromHours(1)))
    {
        Meaning = "The interval of the status query and of `check_command`. Too low: more load. Too high: a failure is detected late.",
        Default = FromMilliseconds(ResourceDefaults.CheckIntervalMs),
    };

    public static readonly ConfigurationKey CheckCommand = new("check_command", Command)
    {
        Meaning = "A health check command; exit code 0 means healthy, and a single failure fails the resource. Conflicts with `health`.",
        MayHoldSecrets = true,
    };

    public static readonly ConfigurationKey CheckTimeout = new("check_timeout", Duration(FromMilliseconds(100), FromHours(1)))
    {
        Meaning = "The time limit for one status query or `check_command`. Too low: a slow response counts as a failure. Too high: a hang "
            + "is detected late.",
        DefaultText = "the value of `check`",
    };

    public static readonly ConfigurationKey StartTimeout = new("start_timeout", Duration(FromMilliseconds(100), FromHours(1)))
    {
        Meaning = "The time limit for a start. The health check must pass within it. For `process`, `ip` and `hook` it requires a health "
            + "check. Too low: a slow start counts as a failure. Too high: a hanging start is detected late.",
        Default = FromMilliseconds(ResourceDefaults.StartTimeoutMs),
        DefaultText = "60s; for `systemd`, the unit's own if that is longer",
    };

    /// <summary>The keys of a type with periodic checks.</summary>
    public static readonly ConfigurationKey[] Checks = [Health, Check, CheckCommand, CheckTimeout, StartTimeout];
}
