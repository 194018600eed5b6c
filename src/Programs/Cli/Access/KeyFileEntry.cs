using System.Globalization;
using System.Security.Cryptography;
using Membership.Text;

namespace Membership.Cli.Access;

/// <summary>One key in a key file: its ID and its 32-byte secret.</summary>
internal sealed record KeyFileEntry(int Id, byte[] Secret)
{
    /// <summary>The length of a secret in bytes (AES-256).</summary>
    public const int SecretBytes = 32;

    /// <summary>The highest key ID. An ID takes one byte on the wire, and 0 means no key.</summary>
    public const int IdMax = 255;

    /// <summary>The maximum number of keys that a cluster can have at one time.</summary>
    public const int KeysPerClusterMax = 8;

    /// <summary>The maximum size of a key file in bytes. Larger files are rejected.</summary>
    public const int FileBytesMax = 64 * 1024;

    /// <summary>Whether the key file marks this key as the one that encrypts.</summary>
    public bool IsActive { get; init; }

    /// <summary>Whether the key no longer decrypts.</summary>
    public bool IsRetired { get; init; }

    /// <summary>Reads all keys, active and accepted, from a key file. Error messages never include any part of a secret.</summary>
    public static IReadOnlyList<KeyFileEntry> Read(string file)
    {
        byte[] content;
        try
        {
            if (new FileInfo(file).Length > FileBytesMax)
                throw new CliException(
                    ErrorCatalogue.BadKeyFile, ("file", file), ("line", 1), ("problem", $"the file is larger than {FileBytesMax} bytes"));
            content = File.ReadAllBytes(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
        return Parse(file, content);
    }

    /// <summary>Parses the content of a key file.</summary>
    public static IReadOnlyList<KeyFileEntry> Parse(string file, byte[] content)
    {
        var lines = TextFileDecoder.Decode(content).Split('\n');
        var keys = new List<KeyFileEntry>();
        for (var index = 0; index < lines.Length; index++)
        {
            var text = lines[index].Split('#')[0].Trim();
            if (text.Length > 0)
                keys.Add(Parse(file, index + 1, text));
        }
        return keys;
    }

    /// <summary>Generates a key from the system's cryptographic random number generator.</summary>
    public static KeyFileEntry Generate(int id) => new(id, RandomNumberGenerator.GetBytes(SecretBytes));

    /// <summary>Formats the key as one line of a key file.</summary>
    public string Render(bool isActive) =>
        string.Create(
            CultureInfo.InvariantCulture,
                $"{Id} {(isActive ? "active" : IsRetired ? "retired" : "accepted")} {Convert.ToBase64String(Secret)}");

    private static KeyFileEntry Parse(string file, int line, string text)
    {
        var fields = text.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        var secret = new byte[SecretBytes];
        var problem = fields switch
        {
            not [_, _, _] => $"expected three fields, found {Plural.Format(fields.Length, "field")}",
            [var id, _, _]
                when !int.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out var number) || number is < 1 or > IdMax =>
                $"the key id is not a number from 1 to {IdMax}",
            [_, not ("active" or "accepted" or "retired"), _] => "the state is neither active nor accepted",
            [_, _, var base64] when !Convert.TryFromBase64String(base64, secret, out var written) || written != SecretBytes =>
                $"the secret is not {SecretBytes} bytes in base64",
            _ => null,
        };
        if (problem is not null)
            throw new CliException(ErrorCatalogue.BadKeyFile, ("file", file), ("line", line), ("problem", problem));
        return new KeyFileEntry(int.Parse(fields[0], CultureInfo.InvariantCulture), secret)
        {
            IsActive = fields[1] == "active",
            IsRetired = fields[1] == "retired",
        };
    }
}
