namespace Membership.KeeperContract;

/// <summary>The names of the packaged systemd units.</summary>
public static class OwnUnits
{
    public const string Daemon = "membershipd.service";
    public const string Keeper = "membership-keeper.service";

    /// <summary>The target that stands between the managed units and the daemon in systemd's order.</summary>
    public const string ResourcesTarget = "membership-resources.target";
}
