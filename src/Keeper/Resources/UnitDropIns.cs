using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>Tells systemd, until the next boot, that the cluster has certain units: they are not started again by systemd itself, and at a shutdown they end after the daemon, which stops them in the cluster's order.</summary>
/// <remarks>Not thread-safe. Where this process may not write for systemd, a unit that is started again is still noticed by its count of restarts.</remarks>
/// <param name="directory">The keeper's: another keeper of this machine has files of its own.</param>
internal sealed class UnitDropIns(string directory, Children children, KeeperLog log)
{
    private const string Daemon = "membershipd.service";
    private const int NameMax = 200;

    private static readonly TimeSpan CommandMax = TimeSpan.FromSeconds(30);

    /// <summary>An operator may change the order of units at any time, for example by enabling the daemon.</summary>
    private static readonly TimeSpan CheckOrderAgain = TimeSpan.FromMinutes(1);

    /// <summary>Drop-ins of all folders are read in the order of their names: this one comes last.</summary>
    private readonly string _name = $"zz{Tail(directory.Replace('/', '-'))}.conf";

    private SortedSet<string> _told = new(StringComparer.Ordinal);
    private SortedSet<string> _before = new(StringComparer.Ordinal);
    private bool _isFirst = true;
    private bool _mustReload;
    private long? _orderedAt;   // when systemd last reported the order of the units; null: it did not answer
    private HashSet<string> _unordered = [];   // the warnings that were logged

    /// <summary>From now on these units are the cluster's, and no others.</summary>
    /// <param name="units">As the configuration of this machine has them, and what runs. One is given up only when it is missing twice: what is just between the two is in neither.</param>
    public async Task TellAsync(IEnumerable<string> units)
    {
        var now = new SortedSet<string>(units.Where(IsName), StringComparer.Ordinal);
        SortedSet<string> wanted = new(now.Union(_before), StringComparer.Ordinal);
        _before = now;
        var isOrdered = wanted.Count == 0 || (_orderedAt is { } at && TimeProvider.System.GetElapsedTime(at) < CheckOrderAgain);
        if (!_isFirst && !_mustReload && isOrdered && wanted.SetEquals(_told)) return;
        try
        {
            using var answers = new AnswerPipe(Path.Combine(directory, "units.answer"));
            if (await FolderAsync(answers) is not { } folder)
            {
                _isFirst = wanted.Count > 0;   // with nothing to say it need not be asked again
                return;
            }

            _mustReload |= await WriteAsync(folder, wanted, answers);
            (_isFirst, _told) = (false, wanted);
            if (_mustReload) _mustReload = !await ReloadAsync(answers);
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            if (_isFirst) log.Say($"systemd cannot be told which units the cluster runs, and starts them again by itself as their files say: {e.Message}");
            (_isFirst, _told, _orderedAt) = (false, wanted, TimeProvider.System.GetTimestamp());
        }
    }

    /// <summary>The keeper ends for good: the units are the machine's again. While the machine goes down they stay in their order.</summary>
    public async Task ForgetAsync()
    {
        if (_told.Count == 0) return;
        try
        {
            using var answers = new AnswerPipe(Path.Combine(directory, "units.answer"));
            if (await AskAsync(answers, "show", "--property=SystemState", "--value") is null or "stopping") return;
        }
        catch (ResourceException)
        {
            return;   // a full /run: they are gone with the next boot
        }

        _before.Clear();
        await TellAsync([]);
    }

    /// <summary>Null: systemd does not run this machine, or does not answer now.</summary>
    private async Task<string?> FolderAsync(AnswerPipe answers)
    {
        if (!File.Exists(SystemdService.Program)) return null;
        var places = await AskAsync(answers, "show", "--property=UnitPath", "--value");
        return places?.Split(' ').FirstOrDefault(static place => place.StartsWith("/run/", StringComparison.Ordinal) && (place.EndsWith("/systemd/system", StringComparison.Ordinal) || place.EndsWith("/systemd/user", StringComparison.Ordinal)));
    }

    /// <summary>Brings the files in line with what is wanted. True: systemd has not read all of them.</summary>
    private async Task<bool> WriteAsync(string folder, SortedSet<string> wanted, AnswerPipe answers)
    {
        var isChanged = false;
        foreach (var path in Directory.Exists(folder) ? Directory.GetFiles(folder, _name, new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 1 }) : [])
        {
            var place = Path.GetDirectoryName(path)!;   // it lies in one
            if (wanted.Contains(Path.GetFileNameWithoutExtension(place))) continue;
            File.Delete(path);
            if (Directory.GetFileSystemEntries(place).Length == 0) Directory.Delete(place);
            isChanged = true;
        }

        if (wanted.Count == 0) return isChanged;
        var order = await UnitOrder.ReadAsync(wanted, Daemon, units => AskAsync(answers, ["show", "--property=Id,After", "--", .. units]));
        _orderedAt = order is null ? null : TimeProvider.System.GetTimestamp();
        if (order is not null) WarnOfUnordered(wanted, order);
        var known = UnitText.Read(await AskAsync(answers, ["show", "--property=Id,DropInPaths", "--", .. wanted]) ?? "", wanted.Count);
        foreach (var (unit, properties) in wanted.Zip(known))
        {
            var path = Path.Combine(folder, $"{unit}.d", _name);
            if (order is null && File.Exists(path)) continue;   // an unknown order changes nothing; systemd is asked again
            var text = TextFor(unit, hasOrder: order is not null && order.PathFrom(unit) is null);
            if (!File.Exists(path) || await File.ReadAllTextAsync(path) != text)
            {
                Directory.CreateDirectory(Path.GetDirectoryName(path)!);   // the line above gave it one
                await File.WriteAllTextAsync(path, text);
                isChanged = true;
            }
            else isChanged |= properties.ContainsKey("Id")
                && !properties.GetValueOrDefault("DropInPaths", "").Contains(_name, StringComparison.Ordinal);
        }

        return isChanged;
    }

    private void WarnOfUnordered(SortedSet<string> units, UnitOrder order)
    {
        HashSet<string> warnings =
        [
            .. units.Select(order.PathFrom).OfType<IReadOnlyList<string>>().Select(static path =>
                $"unit {path[0]} cannot be ordered before {Daemon}, because it starts after it ({string.Join(" after ", path)}). "
                + "At a shutdown systemd stops it before the cluster does, out of order. Remove that After= from the unit"),
        ];
        foreach (var warning in warnings.Except(_unordered)) log.Say(warning);
        _unordered = warnings;
    }

    /// <param name="hasOrder">False for a unit that starts after the daemon. systemd would drop a job of the resulting cycle.</param>
    private static string TextFor(string unit, bool hasOrder)
    {
        return $"# Written by membership-keeper: the cluster starts and stops this unit. Gone when it does not any more, and with the next boot.\n"
            + "[Unit]\nCollectMode=inactive\n"   // systemd must not forget a failed stop
            + (hasOrder ? $"Before={Daemon}\n" : "")
            + (unit.EndsWith(".service", StringComparison.Ordinal) ? "[Service]\nRestart=no\n" : "");
    }

    private async Task<bool> ReloadAsync(AnswerPipe answers)
    {
        log.Say($"systemd is told which units the cluster runs: {(_told.Count == 0 ? "none" : string.Join(", ", _told))}");
        return await AskAsync(answers, "daemon-reload") is not null;
    }

    /// <summary>Null: it did not succeed.</summary>
    private Task<string?> AskAsync(AnswerPipe answers, params string[] words) => SystemdService.AskAsync(answers, children, [SystemdService.Program, .. words], CommandMax);

    /// <summary>By systemd.unit(5); nothing else may become a path.</summary>
    private static bool IsName(string unit) => unit.Length is > 0 and < 256 && unit[0] != '.' && unit.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is ':' or '-' or '_' or '.' or '\\' or '@');

    private static string Tail(string text) => text.Length > NameMax ? text[^NameMax..] : text;
}
