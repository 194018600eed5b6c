using System.Buffers.Text;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using Membership.Links;

namespace Membership.Configuration;

/// <summary>
/// Parses and formats the cluster's key file. Each line has the form <c>id active|accepted|retired base64(32 bytes)</c>, and <c>#</c>
/// starts a comment.
/// </summary>
/// <remarks>Error messages give the line and key id, and never include any part of a secret.</remarks>
public static class KeyFile
{
    /// <summary>The maximum size of the key file in bytes.</summary>
    public const int FileBytesMax = 64 * 1024;

    /// <summary>The highest key id. An id is one byte on the wire, and 0 means no key.</summary>
    private const int KeyIdMax = 255;

    private const int SecretBytes = 32;
    private const string LineSyntaxText = "but must have the form \"id active|accepted base64\"";

    /// <summary>Checks the file's owner and mode, then reads and validates the keys.</summary>
    /// <returns>The keys, or an empty list if there are errors. Every error message ends with its remedy.</returns>
    public static IReadOnlyList<ClusterKey> Read(string path, ConfigurationErrorList errors)
    {
        byte[] bytes;
        try
        {
            if (SecretFilePermissions.CheckPermissions(path) is { } why)
            {
                errors.Add(new ConfigurationError(path, 0, 0, "", why));
                return [];
            }
            using var stream = File.OpenRead(path);
            bytes = new byte[FileBytesMax + 1];
            var length = stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            if (length > FileBytesMax)
            {
                errors.Add(new ConfigurationError(
                    path, 0, 0, "", $"the key file is larger than {FileBytesMax} bytes. Check that the path points to a key file."));
                return [];
            }
            bytes = bytes[..length];
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            errors.Add(new ConfigurationError(
                path, 0, 0, "", $"the key file does not exist. Copy it from another node, or create the cluster's first key:\n" +
                    $"  (umask 077; echo \"1 active $(head -c {SecretBytes} /dev/urandom | base64)\" > {path})"));
            return [];
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            errors.Add(new ConfigurationError(
                path, 0, 0, "",
                $"the key file cannot be read: {failed.Message} Access to it is restricted on purpose; "
                + $"run the command as root or as the daemon's user."));
            return [];
        }
        var keys = Parse(path, bytes, errors);
        CryptographicOperations.ZeroMemory(bytes);
        return errors.HasNoErrors ? keys : [];
    }

    /// <summary>Parses and validates the contents of a key file.</summary>
    public static IReadOnlyList<ClusterKey> Parse(string path, ReadOnlySpan<byte> bytes, ConfigurationErrorList errors)
    {
        // Some editors write a byte order mark.
        if (bytes.StartsWith(Encoding.UTF8.Preamble)) bytes = bytes[Encoding.UTF8.Preamble.Length..];
        List<ClusterKey> keys = [];
        Span<byte> secret = stackalloc byte[SecretBytes];
        var line = 0;
        foreach (var range in bytes.Split((byte)'\n'))
        {
            line++;
            var text = bytes[range];
            var comment = text.IndexOf((byte)'#');
            if (comment >= 0) text = text[..comment];
            text = text.Trim(" \t\r"u8);
            if (text.IsEmpty) continue;
            var wrong = ParseLine(text, out var number, secret);
            if (wrong is LineError.None) wrong = CheckDuplicates(keys, (byte)number, secret);
            if (wrong is LineError.None)
                keys.Add(new((byte)number, HasState(text, "active"u8), secret.ToArray()) { IsRetired = HasState(text, "retired"u8) });
            else errors.Add(line, (wrong, number), static what => FormatLineError(what.wrong, what.number));
        }
        CryptographicOperations.ZeroMemory(secret);
        if (!errors.HasNoErrors) return [];
        if (keys.Count > ClusterKey.KeysMax)
            errors.Add(new ConfigurationError(
                path, 0, 0, "",
                $"the key file has {keys.Count} keys, above the maximum of {ClusterKey.KeysMax}. "
                + $"Delete the oldest keys that are marked accepted."));
        var active = keys.Count(k => k.Active);
        var ids = active == 0 ? "" : $" ({string.Join(", ", keys.Where(k => k.Active).Select(k => k.Id))})";
        if (active != 1)
            errors.Add(new ConfigurationError(
                path, 0, 0, "",
                $"the key file has {active} active keys{ids}, but must have exactly one. "
                + "Mark one key as active and the others as accepted."));
        return errors.HasNoErrors ? keys : [];
    }

    /// <summary>Returns the first error in the contents of a key file, or null if they are valid.</summary>
    public static ConfigurationError? FindError(string path, ReadOnlySpan<byte> bytes)
    {
        var errors = new ConfigurationErrorList(path);
        Parse(path, bytes, errors);
        return errors.HasNoErrors ? null : errors.Errors[0];
    }

    /// <summary>Compares the contents of two key files, apart from comments and the order of lines. An invalid file has no keys.</summary>
    public static bool HaveSameKeys(byte[] first, byte[] second)
    {
        return Normalize(first) == Normalize(second);

        static string Normalize(byte[] content) => Format(Parse("", content, new ConfigurationErrorList("")).OrderBy(static key => key.Id));
    }

    /// <summary>Returns the content of a key file.</summary>
    public static string Format(IEnumerable<ClusterKey> keys) =>
        "# Keys of a membership cluster: id active|accepted base64. The same on every node; readable by the daemon alone.\n"
        + string.Concat(keys.Select(static key => $"{key.Id} {GetState(key)} {Convert.ToBase64String(key.Secret)}\n"));

    /// <summary>Returns the second field of a key's line.</summary>
    public static string GetState(ClusterKey key) => key.Active ? "active" : key.IsRetired ? "retired" : "accepted";

    // Does not allocate, because a garbage file can have a line every two bytes. "number" returns the key id, or the field count if that
    // count is wrong.
    private static LineError ParseLine(ReadOnlySpan<byte> text, out int number, Span<byte> secret)
    {
        Span<Range> fields = stackalloc Range[4];
        number = SplitFields(text, fields);
        if (number != 3) return LineError.FieldCount;
        if (!Utf8Parser.TryParse(text[fields[0]], out byte id, out var used) || used != text[fields[0]].Length || id == 0)
            return LineError.Id;
        number = id;
        if (!HasState(text, "active"u8) && !HasState(text, "accepted"u8) && !HasState(text, "retired"u8)) return LineError.State;
        var status = Base64.DecodeFromUtf8(text[fields[2]], secret, out var consumed, out var written);
        if (status != System.Buffers.OperationStatus.Done || consumed != text[fields[2]].Length || written != SecretBytes)
            return LineError.Secret;
        return IsWeakSecret(secret) ? LineError.Weak : LineError.None;
    }

    // Requires a line with three fields.
    private static bool HasState(ReadOnlySpan<byte> text, ReadOnlySpan<byte> state)
    {
        Span<Range> fields = stackalloc Range[4];
        SplitFields(text, fields);
        return text[fields[1]].SequenceEqual(state);
    }

    private static LineError CheckDuplicates(List<ClusterKey> keys, byte id, ReadOnlySpan<byte> secret)
    {
        var result = LineError.None;
        foreach (var key in keys)
        {
            if (key.Id == id) return LineError.DuplicateId;
            if (CryptographicOperations.FixedTimeEquals(key.Secret, secret)) result = LineError.DuplicateSecret;
        }
        return result;
    }

    private static string FormatLineError(LineError wrong, int number) => wrong switch
    {
        LineError.FieldCount => $"the line has {Plural.Format(number, "field")}, {LineSyntaxText}. Use exactly three fields.",
        LineError.Id => $"the first field is not a key id from 1 to {KeyIdMax}. Start the line with the key id.",
        LineError.State => $"the second field of key {number} is invalid. Use active or accepted.",
        LineError.Secret => $"the secret of key {number} is not {SecretBytes} bytes in base64 (44 characters). Generate a secret with: "
            + $"head -c {SecretBytes} /dev/urandom | base64",
        LineError.Weak => $"the secret of key {number} is not random. Generate a secret with: head -c {SecretBytes} /dev/urandom | base64",
        LineError.DuplicateId => $"key id {number} is used twice. Give each key a unique id.",
        LineError.DuplicateSecret =>
            $"key {number} has the same secret as another key. Generate a new secret with: head -c {SecretBytes} /dev/urandom | base64",
        _ => throw new UnreachableException($"unexpected key line error {wrong}"),
    };

    private static int SplitFields(ReadOnlySpan<byte> text, Span<Range> fields)
    {
        var (count, at) = (0, 0);
        while (at < text.Length && count < fields.Length)
        {
            var end = text[at..].IndexOfAny((byte)' ', (byte)'\t');
            var stop = end < 0 ? text.Length : at + end;
            if (stop > at) fields[count++] = at..stop;
            at = stop + 1;
        }
        return count;
    }

    /// <summary>Detects secrets that are clearly not random: a repeated byte, an arithmetic sequence, or only printable text.</summary>
    private static bool IsWeakSecret(ReadOnlySpan<byte> secret)
    {
        var step = (byte)(secret[1] - secret[0]);
        var hasConstantStep = true;
        for (var i = 2; i < secret.Length; i++) hasConstantStep &= (byte)(secret[i] - secret[i - 1]) == step;
        return hasConstantStep || !secret.ContainsAnyExceptInRange((byte)' ', (byte)'~');
    }

    /// <summary>The reasons for rejecting a line of the key file.</summary>
    private enum LineError
    {
        None,
        FieldCount,
        Id,
        State,
        Secret,
        Weak,
        DuplicateId,
        DuplicateSecret,
    }
}
