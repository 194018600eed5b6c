using System.Globalization;
using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>Removes a file's read-only data from the resident memory of this process. A page returns when it is read again.</summary>
public static partial class ReadOnlyPages
{
    private const string Mappings = "/proc/self/smaps";
    private const int DontNeed = 4;

    /// <summary>Skips mappings that contain modified pages, such as relocated pointers, because the changes would be lost.</summary>
    /// <returns>The number of mappings that were released.</returns>
    public static int Release(string file)
    {
        if (!File.Exists(Mappings)) return 0;
        var released = 0;
        string[]? range = null;
        foreach (var line in File.ReadLines(Mappings))
        {
            var fields = line.Split(' ', 6, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
            if (!fields[0].EndsWith(':'))
            {
                range = fields is [_, "r--p", _, _, _, var path] && path == file ? fields[0].Split('-') : null;
            }
            else if (range is not null && fields is ["Swap:" or "Anonymous:", not "0", ..])
            {
                range = null;
            }
            else if (range is not null && fields[0] == "VmFlags:")
            {
                // This is the last line of a mapping. The call fails for pages that are already locked, which then stay.
                var (start, end) = (ParseAddress(range[0]), ParseAddress(range[1]));
                if (Advise(start, end - start, DontNeed) == 0) released++;
            }
        }

        return released;
    }

    private static nuint ParseAddress(string text) => nuint.Parse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(nuint start, nuint length, int advice);
}
