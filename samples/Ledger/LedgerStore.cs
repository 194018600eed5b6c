using System.Globalization;

/// <summary>
/// A shared ledger file with one line per entry: the writer's fencing token and the balance. It stands in for a database, where the token
/// check would be the condition of an UPDATE.
/// </summary>
internal sealed class LedgerStore(string path)
{
    public long Read()
    {
        using var file = OpenExclusive();
        return ReadLastEntry(file).Balance;
    }

    /// <summary>Appends an entry. Returns false if a writer with a higher fencing token has already written.</summary>
    public bool Append(long balance, ulong token)
    {
        using var file = OpenExclusive();
        if (token < ReadLastEntry(file).Token) return false;
        using var writer = new StreamWriter(file);
        writer.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{token} {balance}"));
        return true;
    }

    private static (ulong Token, long Balance) ReadLastEntry(FileStream file)
    {
        using var reader = new StreamReader(file, leaveOpen: true);
        return reader.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries) is [.., var last]
            && last.Split(' ') is [var token, var balance]
            ? (ulong.Parse(token, CultureInfo.InvariantCulture), long.Parse(balance, CultureInfo.InvariantCulture))
            : (0, 0);
    }

    /// <summary>Opens the file exclusively, so that the token check and the write are atomic.</summary>
    private FileStream OpenExclusive()
    {
        while (true)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            }
            catch (IOException) when (File.Exists(path))
            {
                Thread.Sleep(1);
            }
        }
    }
}
