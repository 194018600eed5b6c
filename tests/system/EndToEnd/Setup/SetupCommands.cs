using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Setup;

/// <summary>Runs <c>mbr cluster</c> in the lab.</summary>
internal static class SetupCommands
{
    public const string ConfigurationFile = "/etc/membership/membership.yaml", Witness = "witness";

    public static LabCommand Mbr(this DebianLab lab, string host, params string[] arguments) =>
        lab.Start(host, ["mbr", .. arguments, "--timeout", "30s"]);

    /// <summary>Creates the cluster Web. A name with a capital letter must survive in the certificates for the witness.</summary>
    public static Task InitAsync(this DebianLab lab, string host = "n1") => lab.Mbr(host, "cluster", "init", "Web").ExpectExitAsync();

    public static async Task<(LabCommand Command, string Token)> InviteAsync(this DebianLab lab, string host, params string[] options)
    {
        var invite = lab.Mbr(host, ["cluster", "invite", "--port", "0", .. options]);
        return (invite, await invite.WaitForLineAsync("mbr1_"));
    }

    /// <summary>Begins a join that waits until the test starts its unit, so that it can be interrupted.</summary>
    public static LabCommand Join(this DebianLab lab, string host, string token) => lab.Mbr(host, "cluster", "join", token, "--no-start");

    /// <summary>Runs a join that starts its unit itself.</summary>
    public static async Task CompleteJoinAsync(this DebianLab lab, string host, string token)
    {
        await lab.Mbr(host, "cluster", "join", token).ExpectExitAsync(0, "has joined");
        Assert.Empty(Directory.GetFiles(lab.GetPath(host, "/etc/membership"), "*.unfinished"));
    }

    public static async Task AddAsync(this DebianLab lab, string host, params string[] options)
    {
        var (invite, token) = await lab.InviteAsync("n1", options);
        await lab.CompleteJoinAsync(host, token);
        await invite.ExpectExitAsync(0, "has joined");
    }

    public static void StartDaemon(this DebianLab lab, string host) => lab.Run(host, "systemctl enable --now membershipd");

    /// <summary>Cuts a host's power, and boots it as if it had been reinstalled.</summary>
    public static void Erase(this DebianLab lab, string host)
    {
        lab.PowerOff(host);
        lab.Rescue(host, "systemctl disable membershipd; rm -r /etc/membership /var/lib/membership");
        lab.PowerOn(host);
    }

    public static string ReadConfiguration(this DebianLab lab, string host) => File.ReadAllText(lab.GetPath(host, ConfigurationFile));

    /// <summary>Waits until the node has quorum with the given votes.</summary>
    public static Task WaitForVotesAsync(this DebianLab lab, string host, int votes, int expected) => lab.WaitUntilAsync(
        host, $"mbr status --json | jq -e '.quorum | .quorate and .votes == {votes} and .expected == {expected}'");

    /// <summary>Repeats a read-only command until its output contains a text.</summary>
    public static Task WaitForOutputAsync(this DebianLab lab, string host, string command, string text) =>
        lab.WaitUntilAsync(host, $"output=$(mbr {command}) || true; echo \"$output\"; grep -qF '{text}' <<<\"$output\"");
}
