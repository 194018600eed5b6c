namespace Membership.Keeper.Ocf;

/// <summary>One call of an agent.</summary>
/// <param name="Name">The agent's only argument, such as <c>start</c>.</param>
/// <param name="Interval">The interval of a recurring monitor. Zero otherwise, by which agents recognize a probe.</param>
/// <param name="CheckLevel">The value of <c>OCF_CHECK_LEVEL</c>, or null to leave it unset.</param>
internal sealed record OcfAction(string Name, TimeSpan Timeout, TimeSpan Interval = default, int? CheckLevel = null)
{
    /// <summary>The check level at which validation includes the checks of this host, and not only those of the parameters.</summary>
    private const int HostValidationLevel = 10;

    /// <summary>For <c>notify</c>, the values of <c>OCF_RESKEY_CRM_meta_notify_*</c>, by the rest of the name.</summary>
    public IReadOnlyDictionary<string, string>? Notification { get; init; }

    /// <summary>A monitor action for a resource that need not be running. Many agents report "not running" only to a probe.</summary>
    public static OcfAction Probe(TimeSpan timeout) => new("monitor", timeout);

    public static OcfAction Validate(TimeSpan timeout) => new("validate-all", timeout, CheckLevel: HostValidationLevel);
}
