using Membership.Keeper;
using Membership.WatchedKeeper;

// Runs the real keeper, but with file-backed fake watchdogs.
return await KeeperProcess.RunAsync(KeeperCommandLine.Parse(args), new FileWatchdogProvider(), TimeProvider.System);
