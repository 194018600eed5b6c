using System.Globalization;
using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>An entry of the user database.</summary>
/// <param name="GroupId">The ID of the primary group.</param>
public sealed record UserAccount(string Name, uint Id, uint GroupId, string Home);

/// <summary>Looks up users and groups through the name service switch. A lookup blocks while a directory service hangs.</summary>
public static unsafe partial class Accounts
{
    private const int Erange = 34;
    private const int BufferBytesMin = 4096;
    private const int BufferBytesMax = 16 << 20;   // A group entry lists all of its members.

    /// <summary>Finds a user by name or numeric ID. Returns null if there is none.</summary>
    /// <exception cref="IOException">The user database cannot be read.</exception>
    public static UserAccount? FindUser(string nameOrId)
    {
        for (var size = BufferBytesMin; ; size *= 4)
        {
            fixed (byte* buffer = new byte[size])
            {
                PasswordEntry entry;
                PasswordEntry* found;
                var error = TryParseId(nameOrId, out var id)
                    ? GetUserById(id, &entry, buffer, (nuint)size, &found)
                    : GetUserByName(nameOrId, &entry, buffer, (nuint)size, &found);
                if (error == Erange && size < BufferBytesMax) continue;
                ThrowIfFailed(error, $"user {nameOrId}");
                return found is null
                    ? null
                    : new UserAccount(
                        Marshal.PtrToStringUTF8(entry.Name) ?? nameOrId, entry.UserId, entry.GroupId,
                        Marshal.PtrToStringUTF8(entry.Home) ?? "/");
            }
        }
    }

    /// <summary>Returns the ID of a group, or null if there is none. A numeric ID needs no entry in the database.</summary>
    /// <exception cref="IOException">The group database cannot be read.</exception>
    public static uint? FindGroupId(string nameOrId)
    {
        if (TryParseId(nameOrId, out var id)) return id;
        for (var size = BufferBytesMin; ; size *= 4)
        {
            fixed (byte* buffer = new byte[size])
            {
                GroupEntry entry;
                GroupEntry* found;
                var error = GetGroupByName(nameOrId, &entry, buffer, (nuint)size, &found);
                if (error == Erange && size < BufferBytesMax) continue;
                ThrowIfFailed(error, $"group {nameOrId}");
                return found is null ? null : entry.GroupId;
            }
        }
    }

    // To the kernel, the highest value means "leave the ID unchanged".
    private static bool TryParseId(string text, out uint id) =>
        uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out id) && id != uint.MaxValue;

    private static void ThrowIfFailed(int error, string subject)
    {
        if (error is not (0 or Libc.Enoent)) throw new IOException($"cannot look up {subject}: {Libc.Describe(error)}");
    }

    [LibraryImport("libc", EntryPoint = "getpwnam_r", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int GetUserByName(string name, PasswordEntry* entry, byte* buffer, nuint size, PasswordEntry** found);

    [LibraryImport("libc", EntryPoint = "getpwuid_r")]
    private static partial int GetUserById(uint id, PasswordEntry* entry, byte* buffer, nuint size, PasswordEntry** found);

    [LibraryImport("libc", EntryPoint = "getgrnam_r", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int GetGroupByName(string name, GroupEntry* entry, byte* buffer, nuint size, GroupEntry** found);

    /// <summary><c>struct passwd</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct PasswordEntry
    {
        public nint Name;
        public nint Password;
        public uint UserId;
        public uint GroupId;
        public nint Comment;
        public nint Home;
        public nint Shell;
    }

    /// <summary><c>struct group</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct GroupEntry
    {
        public nint Name;
        public nint Password;
        public uint GroupId;
        public nint Members;
    }
}
