using System.Globalization;
using Xunit;

namespace Membership.EndToEnd.SharedState;

/// <summary>A user who logs in, advances a number in the session and logs out, again and again, and checks what instances return.</summary>
/// <param name="instances">The instances that the writes go to, in turn.</param>
internal sealed class SessionUser(ApplicationProcess[] instances)
{
    private const int StepsPerLogin = 8;
    private const int LoggedOut = StepsPerLogin + 1;

    private readonly List<Login> _ended = [];
    private volatile Login? _current;
    private volatile Login? _previous;
    private int _writes;
    private int _reads;

    public int Logouts => _ended.Count;

    public int Reads => _reads;

    /// <summary>Sends the next write, and reads it back from another instance. Calls must not overlap.</summary>
    public async Task<bool> WriteAsync()
    {
        var (writer, reader) = (instances[_writes++ % instances.Length], instances[_writes % instances.Length]);
        if (_current is not { } login)
        {
            if (await writer.TryExchangeAsync("step/1") is not { } response) return false;
            _current = login = new Login(response.Cookie ?? throw new InvalidOperationException("The login has set no cookie."));
        }
        else
        {
            // A failed write is followed by a later step, so a write that lands after its successor shows as a stale read.
            var step = login.Sent = Math.Min(login.Sent + 1, LoggedOut);
            if (await writer.TryPostAsync(step == LoggedOut ? "logout" : $"step/{step}", login.Cookie) is null) return false;
            login.Known = step;
            if (step == LoggedOut)
            {
                _ended.Add(login);
                (_previous, _current) = (login, null);
            }
        }

        return await ReadAsync(reader, login);
    }

    /// <summary>Reads the current session and the one before it.</summary>
    public Task ReadAsync(ApplicationProcess instance) =>
        Task.WhenAll(new[] { _current, _previous }.OfType<Login>().Select(login => ReadAsync(instance, login)));

    /// <summary>Checks the sessions that have ended since the given count of <see cref="Logouts"/>. No write may be outstanding.</summary>
    public async Task CheckLogoutsAsync(ApplicationProcess instance, int since)
    {
        foreach (var login in _ended.Skip(since)) Assert.True(await ReadAsync(instance, login), $"A read has failed.\n{instance.Log}");
    }

    private async Task<bool> ReadAsync(ApplicationProcess instance, Login login)
    {
        var (known, began) = (login.Known, DateTime.UtcNow);
        if (await instance.TryPostAsync("read", login.Cookie) is not { } answer) return false;
        var step = answer.Length == 0 ? LoggedOut : int.Parse(answer, CultureInfo.InvariantCulture);
        var request = $"A read on {instance} from {began:HH:mm:ss.fff} to {DateTime.UtcNow:HH:mm:ss.fff}";
        Assert.True(step >= known, $"{request} returned step {step} after {(known == LoggedOut ? "the logout" : $"step {known}")}.");
        Assert.True(step <= login.Sent, $"{request} found the session empty, although the user is logged in at step {known}.");
        Interlocked.Increment(ref _reads);
        return true;
    }

    private sealed class Login(string cookie)
    {
        public string Cookie => cookie;

        public int Sent { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = 1;

        /// <summary>The last step that was acknowledged.</summary>
        public int Known { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = 1;
    }
}
