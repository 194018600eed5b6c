using System.Reflection;
using Membership.Corosync;
using Membership.Corosync.Hosting;
using Membership.Linux;

const string DefaultSocket = "/run/membership/api.sock";
const string Help = $"""
    Usage: membership-corosync [--independent] [--socket PATH]

    Serves corosync's cpg, quorum, votequorum, cmap and cfg interfaces on top of membershipd, for Pacemaker, dlm_controld and other
    programs that were written for corosync. Run it as root, instead of corosync, on every node. The daemon stops with it.

      --independent   Leave the daemon running at the end. Only for a bridge that the daemon runs as a resource.
      --socket PATH   The daemon's socket (default: MBR_SOCKET, or {DefaultSocket}).
      --version       Print the version.
      --help          Print this text.

    Exit codes: 0 stopped, 64 usage, 69 daemon lost or libqb missing, 70 internal error, 74 I/O error, 75 corosync is running, 77 not root.
    """;

CoreFiles.Prevent();
try
{
    var isIndependent = args.Contains("--independent");
    switch (args.Where(static argument => argument != "--independent").ToArray())
    {
        case ["--help" or "-h"]:
            Console.Out.WriteLine(Help);
            break;
        case ["--version"]:
            var version = typeof(BridgeProcess).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion;
            Console.Out.WriteLine($"membership-corosync {version?.Split('+')[0]}");
            break;
        case ["--socket", { Length: > 0 } socket]:
            BridgeProcess.Run(socket, isIndependent);
            break;
        case []:
            BridgeProcess.Run(
                Environment.GetEnvironmentVariable("MBR_SOCKET") is { Length: > 0 } configured ? configured : DefaultSocket, isIndependent);
            break;
        default:
            throw new BridgeException(BridgeExitCode.Usage, $"invalid arguments: {string.Join(' ', args)}. See: membership-corosync --help");
    }

    return 0;
}
catch (BridgeException failure)
{
    BridgeLog.Write(failure.Message);
    return (int)failure.ExitCode;
}
catch (Exception unexpected)
{
    BridgeLog.Write($"stopped by an internal error; please report it:\n{unexpected}");
    return (int)BridgeExitCode.Internal;
}
