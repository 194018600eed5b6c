using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Accesses files with the rights of the database's account, and makes each change durable.</summary>
internal sealed class OwnedFiles(string user)
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private UserAccount Account =>
        field ??= Accounts.FindUser(user) ?? throw new ResourceException($"user {user} does not exist on this node");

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

    /// <summary>Returns text in the form that <see cref="Read"/> returns and <see cref="Write"/> expects.</summary>
    public static string Encode(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    /// <summary>Replaces a file atomically, unless it has this content already. Returns true if it was changed.</summary>
    public bool Write(string path, string content)
    {
        if (Read(path) == content) return false;
        Run(() =>
        {
            // The prefix makes pg_basebackup and pg_rewind skip the file.
            var temporary = Path.Join(Path.GetDirectoryName(path), $"pgsql_tmp.{Path.GetFileName(path)}");
            var options = new FileStreamOptions
            {
                Mode = FileMode.Create,
                Access = FileAccess.Write,
                UnixCreateMode = File.Exists(path) ? File.GetUnixFileMode(path) : OwnerOnly,
            };
            using (var file = new FileStream(temporary, options))
            {
                file.Write(Encoding.Latin1.GetBytes(content));
                file.Flush(flushToDisk: true);
            }

            File.Move(temporary, path, overwrite: true);
            FlushParent(path);
        });
        return true;
    }

    public void MoveDirectory(string from, string to) => Run(() =>
    {
        Directory.Move(from, to);
        FlushParent(to);
    });

    public void DeleteDirectory(string path) => Run(() =>
    {
        if (Directory.Exists(path)) Directory.Delete(path, recursive: true);
    });

    private static void FlushParent(string path)
    {
        var parent = Path.GetDirectoryName(path) ?? "/";
        var descriptor = FileCalls.Open(parent, FileCalls.ReadOnly | FileCalls.CloseOnExec, 0);
        var errno = descriptor >= 0 && FileCalls.Sync(descriptor) == 0 ? 0 : Libc.Errno;
        if (descriptor >= 0) _ = Libc.Close(descriptor);
        if (errno != 0) throw new IOException($"cannot flush {parent}: {Libc.Describe(errno)}");
    }
}
