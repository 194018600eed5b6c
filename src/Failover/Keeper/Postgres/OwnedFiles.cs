using System.Security.Cryptography;
using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Accesses files with the rights of the database's account, and makes each change durable.</summary>
internal sealed class OwnedFiles(string user)
{
    private const int NoSpace = 28, QuotaExceeded = 122;

    private UserAccount Account =>
        field ??= Accounts.FindUser(user) ?? throw new ResourceException($"user {user} does not exist on this node");

    public string Home => Account.Home;

    public T Run<T>(Func<T> work)
    {
        using var identity = new FileSystemIdentity(Account);
        return work();
    }

    public void Run(Action work)
    {
        using var identity = new FileSystemIdentity(Account);
        work();
    }

    /// <summary>Returns the text of a file, or null if it does not exist. Every byte is kept, whatever the encoding.</summary>
    public string? Read(string path) => Run(() =>
    {
        try
        {
            return File.ReadAllText(path, Encoding.Latin1);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    });

    public string Hash(string path)
    {
        using var file = Run(() => File.OpenRead(path));
        return Convert.ToHexString(SHA256.HashData(file));
    }

    /// <summary>Returns text in the form that <see cref="Read"/> returns and <see cref="Write"/> expects.</summary>
    public static string Encode(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    /// <summary>Replaces a file atomically, unless it has this content already. Returns true if it was changed.</summary>
    public bool Write(string path, string content)
    {
        if (Read(path) == content) return false;
        Run(() => new AtomicFile(path, Durability.PowerLoss)
        {
            // The prefix makes pg_basebackup and pg_rewind skip the file.
            TemporaryPath = Path.Join(Path.GetDirectoryName(path), $"pgsql_tmp.{Path.GetFileName(path)}"),
            Mode = File.Exists(path) ? File.GetUnixFileMode(path) : AtomicFile.OwnerOnly,
        }.Write(Encoding.Latin1.GetBytes(content)));
        return true;
    }

    /// <summary>Like <see cref="Write"/>, but on a full disk the lines go into the blocks that the file has already.</summary>
    public bool WriteEvenIfFull(string path, string lines)
    {
        try
        {
            return Write(path, lines);
        }
        catch (IOException e) when (e.HResult is NoSpace or QuotaExceeded && Exists(path))
        {
            var modes = MakeWritable([path]);
            using var file = Run(() => File.OpenHandle(path, access: FileAccess.Write, share: FileShare.ReadWrite));
            RestoreModes(modes);
            var length = (int)RandomAccess.GetLength(file);

            // Only this step can need more room, and it leaves the meaning as it is.
            RandomAccess.Write(file, Encoding.Latin1.GetBytes(new string('\n', Math.Max(0, lines.Length - length))), length);
            RandomAccess.Write(file, Encoding.Latin1.GetBytes(lines.PadRight(length, '\n')), 0);
            RandomAccess.SetLength(file, lines.Length);
            RandomAccess.FlushToDisk(file);
            return true;
        }
    }

    /// <summary>Lets the account write those of its own files that are read-only. Returns their modes.</summary>
    public Dictionary<string, UnixFileMode> MakeWritable(IEnumerable<string> paths) => Run(() =>
    {
        var modes = paths.Where(path => new FileInfo(path) is { Exists: true, LinkTarget: null } file
            && !file.UnixFileMode.HasFlag(UnixFileMode.UserWrite) && FileStatus.Read(path)?.Owner == Account.Id)
            .ToDictionary(static path => path, File.GetUnixFileMode);
        foreach (var (path, mode) in modes) File.SetUnixFileMode(path, mode | UnixFileMode.UserWrite);
        return modes;
    });

    public void RestoreModes(Dictionary<string, UnixFileMode> modes) => Run(() =>
    {
        foreach (var (path, mode) in modes.Where(static each => File.Exists(each.Key))) File.SetUnixFileMode(path, mode);
    });

    /// <summary>Returns the names in a directory, or none if it does not exist.</summary>
    public string[] List(string directory) => Run(() => Directory.Exists(directory)
        ? Array.ConvertAll(Directory.GetFileSystemEntries(directory), static each => Path.GetFileName(each))
        : []);

    public bool Exists(string path) => Run(() => Path.Exists(path));

    public void CreateDirectory(string path) =>
        Run(() => Directory.CreateDirectory(path, AtomicFile.OwnerOnly | UnixFileMode.UserExecute));

    /// <summary>Copies a file. The new name appears only when its content is durable.</summary>
    public void Copy(string from, string to)
    {
        Run(() => File.Copy(from, $"{to}.new", overwrite: true));
        Install($"{to}.new", to);
    }

    /// <summary>Makes a file durable, and then gives it its name.</summary>
    public void Install(string temporary, string to) =>
        Run(() => new AtomicFile(to, Durability.PowerLoss) { TemporaryPath = temporary }.Install());

    /// <summary>Returns the directory to which a symbolic link leads, or null if the path is no link.</summary>
    /// <exception cref="ResourceException">The link leads nowhere.</exception>
    public string? FollowLink(string path) => Run(() => new FileInfo(path).LinkTarget is not { } target
        ? null
        : FileCalls.ResolvePath(path) ?? throw new ResourceException($"{path} is a link to {target}, which does not exist"));

    public void ReplaceLink(string path, string target) => Run(() =>
    {
        File.Delete(path);
        File.CreateSymbolicLink(path, target);
        AtomicFile.FlushParentDirectory(path);
    });

    public void Delete(string path) => Run(() =>
    {
        if (!File.Exists(path)) return;
        File.Delete(path);
        AtomicFile.FlushParentDirectory(path);
    });

    /// <summary>Renames a directory or a file.</summary>
    public void Move(string from, string to) => Run(() =>
    {
        try
        {
            Directory.Move(from, to);
        }
        catch (IOException e)
        {
            throw new IOException($"cannot rename {from} to {to}: {e.Message}", e);
        }

        AtomicFile.FlushParentDirectory(to);
    });

    public void DeleteDirectory(string path) => Run(() =>
    {
        if (Directory.Exists(path)) Directory.Delete(path, recursive: true);
    });
}
