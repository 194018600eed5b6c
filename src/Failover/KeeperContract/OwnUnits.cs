namespace Membership.KeeperContract;

/// <summary>The names of the packaged systemd units.</summary>
public static class OwnUnits
{
    public const string Daemon = "membershipd.service";
    public const string Keeper = "membership-keeper.service";
}
