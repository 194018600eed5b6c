// mbr reads standard output, which has the lines "serving URL" and "cannot listen at ADDRESS: DETAIL".
using System.Net;
using System.Runtime.InteropServices;
using Membership.Client;
using Membership.Linux;
using Membership.Page;
using Membership.Web;

CoreFiles.Prevent();
using var stop = new CancellationTokenSource();
using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
List<MembershipClient> daemons = [];
try
{
    var line = CommandLine.Parse(args);
    if (line.ShowHelp)
    {
        Console.Out.Write(CommandLine.HelpText);
        return ExitCode.Ok;
    }

    if (line.EndsWithInput) new Thread(StopAtEndOfInput) { IsBackground = true }.Start();
    daemons.AddRange(line.Sockets.Select(line.CreateClient));
    await (line.LocalPort is { } port
        ? ServeLocallyAsync(line, port)
        : new LoginServer(daemons[0], new PageCertificate(line.StateDirectory, TimeProvider.System), line.Timeout).RunAsync(stop.Token));
    return ExitCode.Ok;
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    return ExitCode.Ok;   // A signal is the ordinary way to stop a server.
}
catch (StartException error)
{
    (error.ExitCode == ExitCode.InputOutput ? Console.Out : Console.Error).WriteLine(error.Message);
    return error.ExitCode;
}
catch (Exception error)
{
    Console.Error.WriteLine($"membership-page: stopped by an internal error; please report it:\n{error}");
    return ExitCode.Internal;
}
finally
{
    foreach (var daemon in daemons) await daemon.DisposeAsync();
}

async Task ServeLocallyAsync(CommandLine line, int port)
{
    var set = line.IsDemo ? new PageDaemonSet(daemons) { AdjustStatus = PageDaemonSet.RemoveProductionAdvice } : new PageDaemonSet(daemons);
    var handler = new LocalPageHandler(set, new PageApi(line.Timeout, line.MayConfigure));
    await using var server = await PageErrors.ListenAsync(new WebListener(new IPEndPoint(IPAddress.Loopback, port)), handler.HandleAsync);
    Console.Out.WriteLine($"serving http://{server.Endpoint}/#{handler.AccessToken}");
    await Task.Delay(Timeout.InfiniteTimeSpan, stop.Token);
}

void Stop(PosixSignalContext signal)
{
    signal.Cancel = true;
    stop.Cancel();
}

void StopAtEndOfInput()
{
    Console.OpenStandardInput().CopyTo(Stream.Null);
    try
    {
        stop.Cancel();
    }
    catch (ObjectDisposedException)
    {
        // The program is already ending.
    }
}
