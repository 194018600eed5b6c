using Google.Protobuf;
using Membership.Linux;
using Membership.V1;

namespace Membership.Daemon.Access;

/// <summary>
/// Stores the sessions of the web page in the state directory. Otherwise a restart would forget a revocation, and a node that was absent
/// could bring the session back. Thread-safe.
/// </summary>
/// <param name="onDiskError">Called when the file cannot be read or written.</param>
internal sealed class LoginSessionsFile(string directory, LoginSessions logins, Action onDiskError)
{
    /// <summary>The name of the file in the state directory.</summary>
    public const string Name = "page-sessions";

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(directory, Name);
    private ListLoginsResponse _saved = new();

    /// <summary>Adopts the sessions that an earlier run has saved.</summary>
    public void Restore()
    {
        try
        {
            if (File.Exists(_path)) _saved = ListLoginsResponse.Parser.ParseFrom(File.ReadAllBytes(_path));
            logins.Merge(_saved.Sessions);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or InvalidProtocolBufferException)
        {
            onDiskError();   // The other members report their sessions.
        }
    }

    /// <summary>Saves the sessions if they have changed. A failed write is repeated at the next call.</summary>
    public void SaveIfChanged()
    {
        lock (_gate)
        {
            var present = new ListLoginsResponse { Sessions = { logins.All } };
            if (present.Equals(_saved)) return;
            try
            {
                new AtomicFile(_path, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write(present.ToByteArray());
                _saved = present;
            }
            catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
            {
                onDiskError();
            }
        }
    }
}
