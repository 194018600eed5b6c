using System.Buffers;
using System.Text;
using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.AspNetCore.Caching;

/// <summary>The first byte of a command. All but <see cref="Expire"/> continue with a key.</summary>
internal enum CacheAction : byte { Set = 1, Stage, Remove, Touch, Expire }

/// <summary>How long an entry lives.</summary>
/// <param name="Absolute">The longest life, or <see cref="TimeSpan.MaxValue"/>.</param>
/// <param name="Window">The longest time without a read, or zero for any.</param>
internal readonly record struct CacheLifetime(TimeSpan Absolute, TimeSpan Window);

/// <summary>Encodes the commands of a <see cref="CacheState"/>.</summary>
/// <remarks>
/// A write has a random stamp, the writer's size limit, the lifetime, the number of staged parts, and the rest of the value. The parts of
/// a large value are entries under keys that derive from the stamp, so they count, expire and travel in snapshots like any other.
/// </remarks>
internal static class CacheCommands
{
    public const int KeyBytesMax = 16 << 10;
    public const int ValueBytesMax = 1 << 20;

    /// <summary>Leaves room in a command for the longest key.</summary>
    private const int PartBytes = 47 << 10;
    private const int WriteFieldBytes = (4 * sizeof(long)) + 1;
    private const int StackCharsMax = 256;

    /// <summary>Matters only if the writer has died between the parts.</summary>
    private static readonly CacheLifetime PartLifetime = new(TimeSpan.FromMinutes(1), TimeSpan.Zero);

    public static int Hash(ReadOnlySpan<char> key) => string.GetHashCode(key);

    /// <inheritdoc cref="KeyOfCommand"/>
    public static int? KeyOf(ReadOnlySpan<byte> command)
    {
        if (command is not [(byte)CacheAction.Set or (byte)CacheAction.Remove, .. var fields]) return null;
        var utf8 = new CommandReader(fields).Bytes();
        Span<char> key = utf8.Length <= StackCharsMax ? stackalloc char[utf8.Length] : new char[utf8.Length];
        return Hash(key[..Encoding.UTF8.GetChars(utf8, key)]);
    }

    public static string GetPartKey(long stamp, int index) => $"\0{stamp:x}/{index:x}";

    public static bool IsPartKey(string key) => key.StartsWith('\0');

    /// <summary>Returns the commands that stage the parts of a value, if it is large, followed by the one that publishes it.</summary>
    /// <exception cref="ReplicatedWriteException">The key or the value is too large.</exception>
    public static byte[][] Set(string key, ReadOnlySequence<byte> value, CacheLifetime lifetime, long sizeLimit)
    {
        ThrowIfTooLarge("value", value.Length, ValueBytesMax);
        var (stamp, parts) = (Random.Shared.NextInt64(), (int)((value.Length - 1) / PartBytes));
        byte[][] commands = new byte[parts + 1][];
        for (int part = 0; part < parts; part++)
            commands[part] = Write(CacheAction.Stage, GetPartKey(stamp, part), PartLifetime, 0, value.Slice(part * PartBytes, PartBytes));
        commands[parts] = Write(CacheAction.Set, key, lifetime, parts, value.Slice(parts * PartBytes));
        return commands;

        byte[] Write(CacheAction action, string name, CacheLifetime life, int staged, ReadOnlySequence<byte> bytes)
        {
            var writer = Begin(action, name, WriteFieldBytes + (int)bytes.Length, out byte[] command);
            writer.Number(stamp);
            writer.Number(sizeLimit);
            writer.Number(life.Absolute.Ticks);
            writer.Number(life.Window.Ticks);
            writer.Byte((byte)staged);
            bytes.CopyTo(command.AsSpan(writer.Length));
            return command;
        }
    }

    public static byte[] Remove(string key)
    {
        Begin(CacheAction.Remove, key, 0, out byte[] command);
        return command;
    }

    /// <summary>Returns a command with a new stamp, which defeats an expiry that is already on its way.</summary>
    public static byte[] Touch(string key)
    {
        Begin(CacheAction.Touch, key, sizeof(long), out byte[] command).Number(Random.Shared.NextInt64());
        return command;
    }

    private static CommandWriter Begin(CacheAction action, string key, int restBytes, out byte[] command)
    {
        int keyBytes = CommandWriter.GetSize(key);
        ThrowIfTooLarge("key", keyBytes - CommandWriter.LengthBytes, KeyBytesMax);
        var writer = new CommandWriter(command = GC.AllocateUninitializedArray<byte>(1 + keyBytes + restBytes));
        writer.Byte((byte)action);
        writer.Key(key);
        return writer;
    }

    private static void ThrowIfTooLarge(string subject, long bytes, int limit)
    {
        if (bytes <= limit) return;
        throw ReplicatedWriteException.NotApplied(
            MembershipReason.LimitReached, $"The {subject} has {bytes} bytes; the limit of the cache is {limit}.");
    }
}
