using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>Waits for a package upgrade that has stopped a managed unit.</summary>
/// <remarks>
/// Some Debian packages stop their unit before they are unpacked, and do not start it again, because it is disabled. A start in between
/// would run half of the new version, beside the package's own conversion of the data. rpm packages restart their units in one step.
/// </remarks>
internal sealed class PackageUpgradeWait(ServiceCommandRunner commands, TimeProvider time)
{
    /// <summary>The longest wait, for an upgrade that hangs or has asked a question.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(15);

    /// <summary>apt holds this lock across its calls of dpkg, and dpkg takes it when it runs alone.</summary>
    private const string LockPath = "/var/lib/dpkg/lock-frontend";

    private static readonly string[] StatesQuery = ["/usr/bin/dpkg-query", "--show", "--showformat=${db:Status-Status}\\n"];

    private long? _beganAt;
    private bool _hasStartedUnit;

    public enum Step
    {
        /// <summary>No upgrade explains the unit's state.</summary>
        None,
        Wait,
        StartUnit,
    }

    /// <summary>Whether an upgrade has stopped the unit, and the unit has not run since.</summary>
    public bool IsActive => _beganAt is not null;

    public async Task<Step> DecideAsync(ServiceStatus status, CancellationToken cancellationToken)
    {
        if (status.State == ServiceState.Running) (_beganAt, _hasStartedUnit) = (null, false);
        if (!status.WasStoppedInOrder || _hasStartedUnit) return Step.None;
        var isInstalling = FileCalls.HasRecordLock(LockPath);
        if (!isInstalling && !IsActive) return Step.None;
        _beganAt ??= time.GetTimestamp();

        // The lock alone is no reason to wait: apt also holds it while needrestart asks its questions.
        if (isInstalling && time.GetElapsedTime(_beganAt.Value) < Limit && await HasUnfinishedPackageAsync(cancellationToken))
            return Step.Wait;
        _hasStartedUnit = true;
        return Step.StartUnit;
    }

    private async Task<bool> HasUnfinishedPackageAsync(CancellationToken cancellationToken) =>
        await commands.QueryTextAsync(StatesQuery, cancellationToken) is not { } states
        || states.Split('\n').Any(static state => state is "half-installed" or "unpacked" or "half-configured");
}
