#if !NET9_0_OR_GREATER
namespace Membership.Client;

/// <summary>The methods of <c>System.Threading.Lock</c> for .NET 8, where a lock is any object.</summary>
internal static class MonitorExtensions
{
    public static bool TryEnter(this Lock gate, TimeSpan timeout) => Monitor.TryEnter(gate, timeout);

    public static void Exit(this Lock gate) => Monitor.Exit(gate);
}
#endif
