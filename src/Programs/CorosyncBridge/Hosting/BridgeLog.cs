namespace Membership.Corosync.Hosting;

/// <summary>Writes log lines to standard error. The service manager adds the time and limits the rate.</summary>
internal static class BridgeLog
{
    public static void Write(string message) => Console.Error.WriteLine($"membership-corosync: {message}");
}
