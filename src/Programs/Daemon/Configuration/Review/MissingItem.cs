using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Words a keeper's finding, which is only a code, with the name that the resource's settings give the missing item.</summary>
internal static class MissingItem
{
    private const int NameLengthMax = 200;

    /// <summary>Describes a finding about a proposed resource.</summary>
    public static string Describe(ResourceSpec spec, NotReadyCause cause) =>
        new NotReadyNode(default, cause).Reason
        + (FindName(spec, cause) is { Length: > 0 } name ? $" ({Printable.Escape(name, NameLengthMax)})" : "");

    /// <summary>Describes a finding about an active resource, whose code does not tell its program from its health command.</summary>
    public static string DescribeActive(ResourceSpec spec, NotReadyCause cause)
    {
        if (cause != NotReadyCause.ProgramMissing || FindName(spec, NotReadyCause.HealthCommandMissing) is null)
            return Describe(spec, cause);
        var health = Describe(spec, NotReadyCause.HealthCommandMissing);
        return FindName(spec, cause) is null ? health : $"{Describe(spec, cause)}, or {health}";
    }

    private static string? FindName(ResourceSpec spec, NotReadyCause cause) => cause switch
    {
        NotReadyCause.UnitMissing or NotReadyCause.UnitMasked => spec.FindSettings<SystemdSettings>()?.Unit,
        NotReadyCause.ScriptMissing => spec.FindSettings<ScriptSettings>()?.Script,
        NotReadyCause.ProgramMissing => FindProgram(spec),
        NotReadyCause.HealthCommandMissing => ReadCommon(spec)?.Health?.Command is [var program, ..] ? program : null,
        NotReadyCause.AgentMissing => spec.FindSettings<OcfSettings>()?.Agent,
        NotReadyCause.DeviceMissing => spec.FindSettings<MountSettings>()?.Device,
        NotReadyCause.ImageMissing => spec.FindSettings<ContainerSettings>()?.Image,
        NotReadyCause.InterfaceMissing or NotReadyCause.NoCarrier =>
            spec.FindSettings<IpSettings>() is { } ip ? ip.Interface ?? ip.Address : spec.FindSettings<RouteSettings>()?.Interface,
        NotReadyCause.AccountMissing when ReadCommon(spec) is { } common =>
            string.Join(" or ", new[] { common.User, common.Group, common.Health?.User, common.Health?.Group }.OfType<string>().Distinct()),
        _ => null,
    };

    private static string? FindProgram(ResourceSpec spec) =>
        (spec.FindSettings<ProcessSettings>()?.Command ?? spec.FindSettings<HookSettings>()?.Started) is [var program, ..] ? program
        : spec.FindSettings<MountSettings>() is { Kind: MountKind.Share } ? "mount.nfs"
        : spec.FindSettings<BalancerSettings>() is not null ? "nft"
        : spec.FindSettings<ContainerSettings>()?.Runtime;

    private static ResourceCommonSettings? ReadCommon(ResourceSpec spec) => SettingsJson.TryRead<ResourceCommonSettings>(spec.Settings);
}
