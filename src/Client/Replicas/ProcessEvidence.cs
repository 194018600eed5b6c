using System.Buffers.Binary;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Client.Replicas;

/// <summary>Proves from a Linux host's own knowledge that the process of a replica has exited (R7).</summary>
internal static class ProcessEvidence
{
    /// <summary>Describes this process, given its membership in a group.</summary>
    public static ReplicaProcess Capture(Member member)
    {
        string host = Environment.MachineName;

        // Clones and containers share machine ids, so only a node's id makes one unique. A relay has another process id.
        bool isOnNode = member.ProcessId == Environment.ProcessId;
        return new ReplicaProcess(
            host[..Math.Min(host.Length, ReplicaProcess.HostBytesMax)], Environment.ProcessId, (long)OwnProcess.StartTicks,
            isOnNode ? Hash($"{host} {member.Node}", static () => File.ReadAllText("/etc/machine-id")) : 0,
            Hash("", static () => File.ReadAllText("/proc/sys/kernel/random/boot_id")),
            Hash(host, static () => new FileInfo("/proc/self/ns/pid").LinkTarget + new FileInfo("/proc/self/ns/time").LinkTarget));
    }

    /// <summary>Returns true only if the other process is known to be gone.</summary>
    public static bool HasExited(ReplicaProcess other, ReplicaProcess own)
    {
        if (own.Boot == 0 || other.Boot == 0) return false;
        if (own.Boot != other.Boot) return own.Machine != 0 && own.Machine == other.Machine;
        if (own.Namespace == 0 || own.Namespace != other.Namespace) return false;
        if (own.Machine != 0 && other.Machine != 0 && own.Machine != other.Machine) return false;   // Clones of one memory snapshot.
        if (!Exists(other.Id)) return true;

        // The id has been reused, or the process is a zombie. /proc shows that only if it belongs to this process namespace.
        return OwnProcess.ReadStat($"{own.Id}")?.StartTicks == (ulong)own.StartTicks
            && OwnProcess.ReadStat($"{other.Id}") is var (startTicks, isZombie)
            && (isZombie || (other.StartTicks != 0 && startTicks != (ulong)other.StartTicks));
    }

    // Unlike a look into /proc, this also finds a process that the mount option hidepid conceals.
    private static bool Exists(int id)
    {
        try
        {
            Process.GetProcessById(id).Dispose();
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    private static long Hash(string scope, Func<string> read)
    {
        try
        {
            return OperatingSystem.IsLinux() && read().Trim() is { Length: > 0 } text
                ? BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes($"{scope} {text}"))) | 1
                : 0;
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            return 0;   // No exit is proved then.
        }
    }
}
