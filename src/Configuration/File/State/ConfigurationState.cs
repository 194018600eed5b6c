using Membership.V1;

namespace Membership.Configuration;

/// <summary>Which configuration holds on a node, and what is pending. The result of <see cref="ConfigurationResolver"/>.</summary>
/// <remarks>The members from <see cref="HowToApply"/> on need <see cref="ConfigurationFacts.Disk"/>.</remarks>
/// <param name="Active">The configuration that the daemon uses.</param>
public sealed record ConfigurationState(ConfigurationFacts Facts, ClusterConfiguration Active)
{
    /// <summary>The file that this node announces to the other members.</summary>
    public ClusterConfiguration Offered => Facts.Loaded;

    /// <summary>True if the nodes, addresses, votes or timing differ from those of the previous state, so the ring must follow.</summary>
    public bool ChangesRing { get; init; }

    /// <summary>How an edit of the file reaches the cluster.</summary>
    public ApplyMethod HowToApply { get; init; } = ApplyMethod.Reload;

    /// <summary>The next start takes the committed configuration and keys, whatever the configuration directory contains.</summary>
    public bool StartsFromCopy { get; init; }

    /// <summary>The file of the next start. If that file has errors, the last valid one.</summary>
    public ClusterConfiguration NextStart => StartsFromCopy ? Offered : OnDisk ?? Offered;

    /// <summary>The file in the configuration directory, or null if it has errors.</summary>
    public ClusterConfiguration? OnDisk => Facts.Disk?.File.Configuration;

    /// <summary>The first error of the file in the configuration directory, or null.</summary>
    public ConfigurationError? FileError { get; init; }

    /// <summary>The file was changed or deleted after it was installed or, before the first installation, after it was loaded.</summary>
    public bool IsFileEdited { get; init; }

    /// <summary>On a managed node, the path of the configuration file or of a secret file that has an edit. Otherwise null.</summary>
    public string? PendingEdit { get; init; }

    /// <summary>The settings of a pending edit that a managed cluster cannot distribute.</summary>
    public IEnumerable<ConfigurationDifference> ManualChanges => PendingEdit is not null && OnDisk is { } file
        ? ListDifferences(file).Where(static each => ConfigurationKeys.IsManual(each.What))
        : [];

    /// <summary>The settings in the configuration directory differ from those in <see cref="Offered"/>.</summary>
    public bool IsReloadNeeded { get; init; }

    /// <summary>Why a reload, which reads the committed copy, would not take the file in the configuration directory, or null.</summary>
    public ConfigurationError? ReloadRefusal { get; init; }

    /// <summary>The names of the settings in <see cref="Offered"/> that take effect only after this daemon restarts.</summary>
    public IReadOnlyList<string> AwaitingRestart { get; init; } = [];

    /// <summary>Lists how a file differs from the active configuration, apart from its resources.</summary>
    public IEnumerable<ConfigurationDifference> ListDifferences(ClusterConfiguration file) =>
        ConfigurationDifferences.Compare(Active, file).Select(static difference =>
        {
            difference.NeedsRestart |= ConfigurationKeys.FindScope(difference.What) != KeyScope.Reload;
            return difference;
        });
}
