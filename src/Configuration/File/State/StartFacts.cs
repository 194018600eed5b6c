using Membership.Settings;

namespace Membership.Configuration;

/// <summary>The source of a starting daemon's configuration file.</summary>
public enum StartSource
{
    /// <summary>In the configuration directory.</summary>
    Directory,

    /// <summary>In the committed copy, in the state directory.</summary>
    Copy,

    /// <summary>In the stored bundle of the installed version, from which the copy is made again.</summary>
    Bundle,
}

/// <summary>The facts on a node's disk that decide from which file its daemon starts.</summary>
public sealed record StartFacts
{
    /// <summary>The node has opted in to <c>mbr config apply</c>.</summary>
    public bool IsManaged { get; init; }

    /// <summary><c>mbr cluster init</c> or <c>join</c> has not completed.</summary>
    public bool IsSetupUnfinished { get; init; }

    /// <summary>An operator has run <c>mbr config apply --local</c>, or the daemon runs from an edited file.</summary>
    public bool IsLocalStartRequested { get; init; }

    public bool HasCopy { get; init; }

    /// <summary>The version of the copy. Null without a copy, and until the cluster has committed a version.</summary>
    public InstalledVersion? CopyVersion { get; init; }

    /// <summary>The version that the configuration directory records.</summary>
    public InstalledVersion? RecordedVersion { get; init; }

    /// <summary>The digest of the file in the stored bundle of <see cref="RecordedVersion"/>. Null if missing or not needed.</summary>
    public string? BundledFileDigest { get; init; }

    /// <summary>The file in the configuration directory is older than the latest start of a daemon.</summary>
    public bool WasFileLoaded { get; init; }

    /// <summary>Why the copy, the record or the bundle cannot be read, or null.</summary>
    public string? Fault { get; init; }

    /// <summary>The installed version. The record in the configuration directory may come from a backup, so the copy goes first.</summary>
    public InstalledVersion? Installed => HasCopy ? CopyVersion : RecordedVersion;

    public bool MayUseCopy => IsManaged && !IsSetupUnfinished && !IsLocalStartRequested && Fault is null;

    /// <summary>The copy is missing or behind, after an upgrade or a crash during an installation.</summary>
    public bool IsCopyBehind => RecordedVersion is { } recorded && !(recorded.Version <= CopyVersion?.Version);

    public StartSource Source
    {
        get
        {
            if (!MayUseCopy) return StartSource.Directory;
            if (!IsCopyBehind || BundledFileDigest is null) return HasCopy ? StartSource.Copy : StartSource.Directory;

            // Release 0.1.0 has no copy, and starts from an edited file too. An upgrade must not undo an edit that is in use.
            return BundledFileDigest == RecordedVersion?.FileDigest && (HasCopy || !WasFileLoaded)
                ? StartSource.Bundle
                : StartSource.Directory;
        }
    }
}
