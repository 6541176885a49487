//! `strongroom login`. Unlike the client, this program can also sign in to a server of version 0.3.0.

use strongroom_base::Env;
use strongroom_cli_client::commands::login::{self, Arguments};
use strongroom_server::protocol::sign_in::SignIn;

use crate::Failed;

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    login::run_with_fallback(arguments, async |settings, step| {
        let local = SignIn::new(settings.clone(), None);
        local.answer_locally(&Env::system(), step).await
    })
}
