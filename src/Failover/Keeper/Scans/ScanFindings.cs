using Membership.KeeperContract;

namespace Membership.Keeper.Scans;

/// <summary>The result of a scan for one resource.</summary>
internal enum ScannedState
{
    /// <summary>The query failed, timed out or gave no definite answer.</summary>
    Unknown,

    /// <summary>The resource is not running, or is not installed.</summary>
    Inactive,

    /// <summary>The resource is running or starting.</summary>
    Active,
}

/// <summary>The outcome of one scan for unmanaged resources.</summary>
/// <param name="States">The state of each scanned resource, by name.</param>
/// <param name="Warnings">All current warnings about units that the host can start by itself.</param>
internal sealed record ScanFindings(IReadOnlyDictionary<string, ScannedState> States, IReadOnlyList<ScanWarning> Warnings);
