using System.Diagnostics;
using System.Globalization;

namespace Membership.EndToEnd.Generative;

/// <summary>The time for which one command worked under a lock, as <see cref="Stopwatch"/> timestamps.</summary>
/// <param name="IsDone">The command has finished its work.</param>
internal sealed record LockTenure(string Host, ulong Token, long FirstAt, long LastAt, bool IsDone);

/// <summary>Reads the logs of holder.py. On Linux, its clock and that of <see cref="Stopwatch"/> are the same.</summary>
internal static class LockHistory
{
    /// <summary>Returns the tenures of <see cref="Service.Lock"/> or <see cref="Service.LongLock"/>, in the order of their start.</summary>
    public static List<LockTenure> Read(string evidence, Service service)
    {
        var path = Path.Join(evidence, service == Service.Lock ? "ordinary.log" : "long.log");
        var lines = File.Exists(path) ? File.ReadAllText(path).Split('\n')[..^1] : [];
        return
        [
            .. from fields in lines.Select(static line => line.Split(' '))
               group (At: long.Parse(fields[0], CultureInfo.InvariantCulture), State: fields[3])
                   by (Host: fields[1], Token: ulong.Parse(fields[2], CultureInfo.InvariantCulture)) into steps
               orderby steps.First().At
               select new LockTenure(steps.Key.Host, steps.Key.Token, steps.First().At, steps.Last().At, steps.Last().State == "done"),
        ];
    }
}
