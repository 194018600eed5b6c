using System.Globalization;
using System.Text;

namespace Membership.Fuzz.Engine;

/// <summary>
/// The stored inputs of each fuzz target. Binary inputs are in <c>corpus/TARGET/NAME.hex</c> (hex digits; <c>#</c> starts a comment). Text
/// inputs are stored verbatim in <c>NAME.txt</c>.
/// </summary>
internal static class FuzzCorpus
{
    private const int HexPerLine = 48;

    /// <summary>The corpus directory, which is next to the executable.</summary>
    public static string Directory { get; } = Path.Combine(AppContext.BaseDirectory, "corpus");

    /// <summary>Reads all stored inputs of a target, sorted by name.</summary>
    public static IReadOnlyList<SeedInput> ReadInputs(string target)
    {
        var folder = Path.Combine(Directory, target);
        if (!System.IO.Directory.Exists(folder)) return [];
        return
        [
            .. System.IO.Directory.GetFiles(folder)
                .Order(StringComparer.Ordinal)
                .Select(file => new SeedInput(Path.GetFileNameWithoutExtension(file), ReadFile(file))),
        ];
    }

    /// <summary>Reads one input file, and decodes it if it is a .hex file.</summary>
    public static byte[] ReadFile(string file) =>
        file.EndsWith(".hex", StringComparison.Ordinal) ? FromHex(File.ReadAllLines(file)) : File.ReadAllBytes(file);

    /// <summary>Writes a target's seed inputs as corpus files, overwriting existing ones. Returns the number of files written.</summary>
    public static int WriteSeedInputs(string root, FuzzTarget target)
    {
        if (!target.StoresSeedsInCorpus) return 0;
        var folder = Path.Combine(root, target.Name);
        System.IO.Directory.CreateDirectory(folder);
        var written = 0;
        foreach (var seed in target.CreateSeedInputs())
        {
            var isText = target.IsText && IsPlainAscii(seed.Bytes);
            var file = Path.Combine(folder, seed.Name + (isText ? ".txt" : ".hex"));
            if (isText) File.WriteAllBytes(file, seed.Bytes);
            else File.WriteAllText(file, ToHex(seed.Bytes, $"{target.Name}: {seed.Name}"));
            written++;
        }

        return written;
    }

    /// <summary>Formats bytes as the content of a .hex corpus file.</summary>
    public static string ToHex(ReadOnlySpan<byte> bytes, string comment)
    {
        var text = new StringBuilder().Append(CultureInfo.InvariantCulture, $"# {comment} ({bytes.Length} bytes)\n");
        for (var at = 0; at < bytes.Length; at += HexPerLine)
            text.Append(Convert.ToHexStringLower(bytes[at..Math.Min(at + HexPerLine, bytes.Length)])).Append('\n');
        return text.ToString();
    }

    private static byte[] FromHex(string[] lines) => Convert.FromHexString(string.Concat(lines.Select(line => line.Split('#')[0].Trim())));

    // True for printable ASCII with LF line endings, which neither a checkout nor an editor would alter.
    private static bool IsPlainAscii(byte[] bytes) =>
        bytes.Length > 0 && bytes.AsSpan().IndexOfAnyExceptInRange((byte)' ', (byte)'~') is var firstNonPrintable
        && (firstNonPrintable < 0 || bytes.All(one => one is (byte)'\n' or >= (byte)' ' and <= (byte)'~'));
}
