//! `strongroom backup verify`: whether a backup is whole, what it is of, and what its audit log says of itself.

use std::cell::RefCell;
use std::io::{self, BufReader, Write};
use std::path::Path;

use strongroom_audit::{Begins, CheckpointKeyId, Fault, Report, Stop, Verifier};
use strongroom_aws::time::iso8601;
use strongroom_backup::{self as backup, NotRead, Part, Summary};
use strongroom_base::{Env, hex};
use strongroom_store::BackupFile;

use super::keys::{KeyCheck, no_scratch_space};
use crate::commands::audit::keys::{self, Keys};
use crate::output::Standard;
use crate::progress::Progress;
use crate::table::size;
use crate::{Failed, files, object_backup};

pub(super) fn run(backup: &Path, secret_file: Option<&Path>) -> Result<(), Failed> {
    let check = secret_file
        .map(|file| KeyCheck::prepare(backup, file))
        .transpose()?;
    if backup.is_dir() {
        let bytes = object_backup::verify(backup)?;
        verify_server(&backup.join(object_backup::SERVER), check)?;
        writeln!(Standard, "objects    {bytes} bytes, {}", size(bytes))?;
    } else {
        verify_server(backup, check)?;
    }
    Ok(writeln!(Standard, "intact")?)
}

fn verify_server(file: &Path, check: Option<KeyCheck<'_>>) -> Result<(), Failed> {
    let mut input = BufReader::new(Progress::of(files::open(file)?, &Env::system()));
    // They come before the log that they are for.
    let public_keys = RefCell::new(Keys::new());
    let public_key = |id: &CheckpointKeyId| public_keys.borrow().get(id).cloned();
    let mut log = Verifier::new(&public_key, Begins::AtTheStart);
    let mut fault = None;
    let mut each = |part, file: BackupFile| match part {
        Part::PublicKey => {
            let found = String::from_utf8(file.content).ok();
            let found = found.and_then(|text| keys::in_text(&text));
            public_keys.borrow_mut().extend(found.unwrap_or_default());
        }
        Part::Segment(number) if fault.is_none() => {
            let verified = log.segment(number, file.content.as_slice(), &mut |_| {});
            fault = verified.err();
        }
        Part::Segment(_) | Part::Seal | Part::HsmRoster | Part::DeletionGrace => {}
        Part::DevKey | Part::OmittedLog => {}
    };
    let read = match &check {
        Some(check) => backup::unpack(&mut input, &check.data(), &mut each),
        None => backup::read(&mut input, &mut each),
    };
    let summary = read.map_err(|error| match error {
        NotRead::Folder(cause) => no_scratch_space(&cause),
        error => format!("{}: {error}", file.display()),
    })?;
    let bytes = input.into_inner().bytes();
    show(&summary, bytes)?;
    match fault {
        None if summary.omitted_log.is_some() => writeln!(Standard, "audit log  omitted")?,
        None => show_log(log.finish())?,
        Some(Stop::Fault(fault)) => show_log(Err(fault))?,
        Some(Stop::Read(error)) => return Err(error.into()),
    }
    check.map_or(Ok(()), |check| check.run(&summary))
}

fn show(summary: &Summary, bytes: u64) -> io::Result<()> {
    let (position, made) = (&summary.position, iso8601(summary.made));
    writeln!(
        Standard,
        "made       {made}, by strongroom {}",
        summary.program
    )?;
    writeln!(Standard, "domain     {}", hex::encode(&summary.domain))?;
    writeln!(
        Standard,
        "store      {} records, at epoch {}, sequence {}",
        summary.records, position.epoch, position.sequence
    )?;
    writeln!(Standard, "size       {bytes} bytes, {}", size(bytes))
}

/// A fault of the log is none of the backup, which has the log as it was.
fn show_log(verified: Result<Report, Box<Fault>>) -> io::Result<()> {
    match verified {
        Ok(report) => writeln!(
            Standard,
            "audit log  {} records, of which {} are unsigned",
            report.records.saturating_sub(report.earlier),
            report.unsigned
        ),
        Err(fault) => writeln!(Standard, "audit log  FAULT, before the backup: {fault}"),
    }
}
