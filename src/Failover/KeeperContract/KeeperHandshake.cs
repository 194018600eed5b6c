namespace Membership.KeeperContract;

/// <summary>Decides which releases of the daemon and the keeper work with each other.</summary>
public static class KeeperHandshake
{
    /// <summary>The oldest release that either side accepts.</summary>
    public const string OldestRelease = "0.3.0";

    /// <summary>Returns true for the version of a supported release. The third number, a time in packages, does not count.</summary>
    public static bool IsSupported(string? version) =>
        version?.Split('.') is [var major, var minor, ..] && Version.TryParse($"{major}.{minor}.0", out var release)
        && release >= Version.Parse(OldestRelease);
}

// The upgrade from release 0.3.0 needs the flags below: without them, its daemon and its keeper refuse the other side or withhold features.
// They are only written.
public abstract partial record KeeperCommand
{
    public sealed partial record Hello
    {
        public bool SupportsSuspension { get; } = true;

        public bool SupportsClaims { get; } = true;

        public bool SupportsTimeLeft { get; } = true;
    }
}

public abstract partial record KeeperEvent
{
    public sealed partial record Inventory
    {
        public bool SupportsSuspension { get; } = true;

        public bool SupportsClaims { get; } = true;

        public bool SupportsCheckChanges { get; } = true;

        public bool SupportsTimedPolicies { get; } = true;
    }
}
