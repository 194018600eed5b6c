using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Reports;
using Membership.V1;

namespace Membership.Daemon.Access;

/// <summary>The sessions of the web page in the whole cluster, and this node's unused login links. Thread-safe.</summary>
/// <remarks>
/// The members exchange their sessions in their reports. A session never changes except that it is revoked, and a revocation
/// wins every merge, so all nodes reach the same state in whatever order the reports arrive.
/// </remarks>
internal sealed class LoginSessions(TimeProvider time)
{
    /// <summary>The limit of a user's unused links, and of the user's unexpired sessions including the revoked ones.</summary>
    public const int PerUserMax = 32;

    /// <summary>Beyond this number of sessions or links, only root can log in.</summary>
    public const int TotalMax = 128;

    public static readonly TimeSpan LinkLifetime = TimeSpan.FromMinutes(5);

    private const int IdLength = 8;
    private const int SecretBytes = 32;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, LoginSession> _sessions = [];   // by digest; an entry is replaced, never modified
    private readonly Dictionary<string, (LoginSession Session, long CreatedAt)> _links = [];   // by the digest of the code
    private readonly HashSet<string> _unsentRevocations = [];   // the digests that no report has carried around the ring yet
    private volatile LoginConfiguration? _settings;

    /// <summary>Raised after a session was opened or revoked on this node.</summary>
    public event Action? Changed;

    /// <summary>The present settings. While they are null, no session is valid. Removing them revokes all sessions and links.</summary>
    public LoginConfiguration? Settings
    {
        get => _settings;
        set
        {
            if (Interlocked.Exchange(ref _settings, value) is not null && value is null) Revoke(static _ => true);
        }
    }

    /// <summary>Merges the reports that have arrived, and returns true if every member has reported in the present view.</summary>
    public Func<bool> CollectReports { get; set; } = static () => true;

    /// <summary>The unexpired sessions, open or revoked, oldest first.</summary>
    public IReadOnlyList<LoginSession> All
    {
        get
        {
            lock (_gate)
            {
                RemoveExpired();
                return [.. _sessions.Values.OrderBy(static each => each.CreatedUnixMs).ThenBy(each => each.Id, StringComparer.Ordinal)];
            }
        }
    }

    /// <summary>True if every revocation on this node has come back in a report, which the members receive in the same order.</summary>
    public bool HaveRevocationsBeenSent
    {
        get
        {
            CollectReports();
            lock (_gate) return _unsentRevocations.Count == 0;
        }
    }

    private long Now => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Includes the sessions in this node's reports, and merges those of the other members.</summary>
    public void ShareThrough(MemberReports reports)
    {
        reports.Writing += report => report.Logins.Add(All);
        reports.Received += report => Merge(report.Logins);
        Changed += () => reports.Schedule(isUrgent: true);
        CollectReports = reports.HaveAllReported;
    }

    /// <summary>Returns the code of a new link for the user and role of a session, or null if a limit is reached.</summary>
    public string? CreateLink(LoginSession session)
    {
        lock (_gate)
        {
            RemoveExpired();
            if (!HasRoom([.. _sessions.Values], session) || !HasRoom([.. _links.Values.Select(static link => link.Session)], session))
                return null;
            var code = CreateSecret();
            _links[Hash(code)] = (session, time.GetTimestamp());
            return code;
        }
    }

    /// <summary>Uses a link up, and returns its session and token. Returns null if the code is unknown, used or expired.</summary>
    public (LoginSession Session, string Token)? Redeem(string code)
    {
        var token = CreateSecret();
        LoginSession session;
        lock (_gate)
        {
            RemoveExpired();
            if (!_links.Remove(Hash(code), out var link) || Settings is not { } settings) return null;
            var digest = Hash(token);
            _sessions[digest] = session = new LoginSession(link.Session)
            {
                Id = digest[..IdLength],
                Digest = digest,
                CreatedUnixMs = Now,
                ExpiresUnixMs = Now + (long)settings.SessionLifetime.TotalMilliseconds,
            };
        }

        Changed?.Invoke();
        return (session, token);
    }

    /// <summary>Identifies the browser that has presented a token.</summary>
    public ApiCaller.Browser Authenticate(string token)
    {
        var awaitsMembers = !CollectReports();
        lock (_gate)
        {
            return Settings is { } settings && _sessions.GetValueOrDefault(Hash(token)) is { Revoked: false } found
                && found.ExpiresUnixMs > Now
                ? new ApiCaller.Browser(new(found) { MayConfigure = found.MayConfigure && settings.AllowsConfiguring }, awaitsMembers)
                : ApiCaller.Browser.Unknown;
        }
    }

    /// <summary>Revokes the selected sessions and cancels the selected links. Returns the sessions that were open.</summary>
    public IReadOnlyList<LoginSession> Revoke(Func<LoginSession, bool> isSelected)
    {
        CollectReports();
        List<LoginSession> ended;
        lock (_gate)
        {
            RemoveExpired();
            foreach (var (code, _) in _links.Where(link => isSelected(link.Value.Session)).ToList()) _links.Remove(code);
            ended = [.. _sessions.Values.Where(each => !each.Revoked && isSelected(each))];
            foreach (var session in ended) _sessions[session.Digest] = new LoginSession(session) { Revoked = true };
            _unsentRevocations.UnionWith(ended.Select(static session => session.Digest));
        }

        if (ended.Count > 0) Changed?.Invoke();
        return ended;
    }

    /// <summary>Adopts the sessions that another member has reported, or that an earlier run of this daemon has saved.</summary>
    public void Merge(IEnumerable<LoginSession> reported)
    {
        lock (_gate)
        {
            RemoveExpired();
            foreach (var session in reported.Where(each => each.ExpiresUnixMs > Now))
            {
                // Several nodes may reach the limit at the same time. A session that finds no room is not valid on this node.
                if (_sessions.ContainsKey(session.Digest) ? session.Revoked : _sessions.Count < 2 * TotalMax)
                    _sessions[session.Digest] = session;
                if (session.Revoked) _unsentRevocations.Remove(session.Digest);
            }
        }
    }

    /// <summary>
    /// Revokes the sessions that this node has opened, if the settings were removed while its daemon was stopped. The other sessions prove
    /// nothing, because a node that never had the settings stores them too.
    /// </summary>
    public void RevokeIfDisabled(string localNode)
    {
        if (Settings is null) Revoke(session => session.Node == localNode);
    }

    private static bool HasRoom(List<LoginSession> present, LoginSession added) =>
        present.Count(each => each.User == added.User) < PerUserMax && (present.Count < TotalMax || added.Grant.Length == 0);

    private static string CreateSecret() => Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(SecretBytes));

    private static string Hash(string secret) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(secret)));

    private void RemoveExpired()
    {
        foreach (var (digest, _) in _sessions.Where(each => each.Value.ExpiresUnixMs <= Now).ToList()) _sessions.Remove(digest);
        _unsentRevocations.RemoveWhere(digest => !_sessions.ContainsKey(digest));
        foreach (var (code, _) in _links.Where(link => time.GetElapsedTime(link.Value.CreatedAt) >= LinkLifetime).ToList())
            _links.Remove(code);
    }
}
