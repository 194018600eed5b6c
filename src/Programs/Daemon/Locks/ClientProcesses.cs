using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Locks;

/// <summary>Identifies the processes of a local lock client, so that any later daemon on its host can tell that they have exited.</summary>
/// <param name="Node">The node whose daemon has seen the processes. No other can judge them, because cloned hosts share their ids.</param>
/// <param name="Machine">A hash of the host's machine id, or 0 if it has none.</param>
/// <param name="Boot">A hash of the kernel's boot id.</param>
/// <param name="Namespace">A hash of the daemon's process namespace, in which the ids are valid.</param>
/// <param name="Client">The process that opened the connection.</param>
/// <param name="Guard">Its child that supervises work under the locks, or the default value.</param>
internal readonly record struct ClientProcesses(
    NodeId Node, uint Machine, uint Boot, uint Namespace, ProcessStart Client, ProcessStart Guard)
{
    private const int Words = 8;

    private static readonly Lazy<ClientProcesses> Host = new(static () => new(
        default, Hash(static () => File.ReadAllText("/etc/machine-id")),
        Hash(static () => File.ReadAllText("/proc/sys/kernel/random/boot_id")),
        Hash(static () => new FileInfo("/proc/self/ns/pid").LinkTarget + new FileInfo("/proc/self/ns/time").LinkTarget), default, default));

    public bool HasGuard => Guard != default;

    /// <summary>True only if the processes are known to be gone. Valid only on <see cref="Node"/>.</summary>
    public bool HaveExited => Boot != Host.Value.Boot
        ? Machine != 0 && Machine == Host.Value.Machine && Host.Value.Boot != 0
        : Namespace == Host.Value.Namespace && Client.HasExited && (!HasGuard || Guard.HasExited);

    /// <summary>True if this daemon can see whether the processes run. Valid only on <see cref="Node"/>.</summary>
    public bool AreVisible => Boot == Host.Value.Boot && Namespace == Host.Value.Namespace;

    /// <summary>Identifies a running client. Returns null if this daemon cannot see its processes.</summary>
    /// <param name="node">The local node.</param>
    /// <param name="client">The id of the client's process, or 0 for a remote client.</param>
    /// <param name="guard">The id that the client has given for its child, or 0.</param>
    public static ClientProcesses? Capture(NodeId node, int client, uint guard)
    {
        if (client == 0 || Host.Value is { Boot: 0 } or { Namespace: 0 } || ProcessStart.Read((uint)client) is not var (start, _))
            return null;
        if (guard == 0) return Host.Value with { Node = node, Client = start };

        // In another process namespace, the client's id for its child means a different process here.
        return ProcessStart.Read(guard) is var (guardStart, parent) && parent == client
            ? Host.Value with { Node = node, Client = start, Guard = guardStart }
            : null;
    }

    /// <summary>Parses the result of <see cref="ToBytes"/>. Returns null for the empty value of a remote client.</summary>
    public static ClientProcesses? Parse(byte[] bytes)
    {
        if (bytes.Length != Words * sizeof(uint)) return null;
        uint Read(int word) => BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(word * sizeof(uint)));
        return new ClientProcesses(
            new NodeId((ushort)Read(0)), Read(1), Read(2), Read(3), new ProcessStart(Read(4), Read(5)), new ProcessStart(Read(6), Read(7)));
    }

    public byte[] ToBytes()
    {
        Span<uint> words = [Node.Value, Machine, Boot, Namespace, Client.Id, Client.Ticks, Guard.Id, Guard.Ticks];
        if (!BitConverter.IsLittleEndian) BinaryPrimitives.ReverseEndianness(words, words);
        return MemoryMarshal.AsBytes(words).ToArray();
    }

    private static uint Hash(Func<string?> read)
    {
        try
        {
            return read()?.Trim() is { Length: > 0 } text
                ? BinaryPrimitives.ReadUInt32LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(text))) | 1
                : 0;
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            return 0;   // without it, the client's long lease runs to its end
        }
    }
}

/// <summary>A process id together with the start time that tells the process from a later one with the same id.</summary>
internal readonly record struct ProcessStart(uint Id, uint Ticks)
{
    public bool HasExited => ProcessLiveness.HasExited((int)Id) || (Read(Id) is var (now, _) && now != this);

    /// <summary>Returns true if a process is the one that describes itself so, and not a relay for it.</summary>
    /// <param name="id">The process's id in the daemon's namespace.</param>
    /// <param name="ownId">The id that the client has in its own namespace.</param>
    /// <param name="ticks">The start time that the client has given.</param>
    public static bool Matches(uint id, uint ownId, ulong ticks)
    {
        try
        {
            // proc_pid_status(5): the last of these ids is that of the innermost namespace.
            return Read(id)?.Process.Ticks == (uint)ticks
                && File.ReadLines($"/proc/{id}/status").FirstOrDefault(static line => line.StartsWith("NSpid:", StringComparison.Ordinal))
                    ?.Split('\t')[^1] == ownId.ToString(CultureInfo.InvariantCulture);
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Returns a process and the id of its parent, or null if it cannot be read.</summary>
    public static (ProcessStart Process, int Parent)? Read(uint id) =>
        ProcessEntry.Read((int)id) is { } entry ? (new ProcessStart(id, (uint)entry.Key.Start), entry.Parent) : null;
}
