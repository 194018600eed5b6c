using Membership.Linux;

namespace Membership.Cli.Checks;

/// <summary>The check of <c>mbr doctor</c> that systemd starts the running daemon again at the next boot.</summary>
internal static class BootCheck
{
    private static readonly CapturedProgram ShowUnit = new(
        ["systemctl", "show", "--property=ActiveState,UnitFileState,RequiredBy", "membershipd.service"], TimeSpan.FromSeconds(5));

    /// <summary>Returns null if systemd does not run the daemon, or another unit such as corosync's decides when it starts.</summary>
    public static async Task<DoctorFinding?> RunAsync(CancellationToken cancellationToken)
    {
        var shown = await ShowUnit.RunAsync(cancellationToken);
        if (shown.End is ProgramEnd.TimedOut or ProgramEnd.StartTimedOut) return DoctorFinding.Skipped("boot", "systemd does not respond");
        var properties = shown.Output.Split('\n');
        if (!properties.Contains("ActiveState=active") || !properties.Contains("RequiredBy=")) return null;
        return properties.Contains("UnitFileState=enabled")
            ? DoctorFinding.Ok("boot", "membershipd is enabled")
            : DoctorFinding.Warning(
                "boot", "membershipd is not enabled, so this node will not rejoin after a reboot", "systemctl enable membershipd");
    }
}
