//! Lists the site's admins, and their languages.

use crate::locale::Locale;
use gaggle_base::id::UserId;
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::AccountFilter;
use gaggle_client::v2::{Client, Role, TimeRange, reads};

const ADMINS_MAX: u32 = 40;

/// The admins, the newest account first.
pub(crate) async fn all(operator: &Client) -> Result<Vec<UserId>, ClientError> {
    let filter = AccountFilter { roles: Some(vec![Role::Admin]), ..AccountFilter::default() };
    let query = reads::admin::accounts(filter, TimeRange { limit: ADMINS_MAX, ..TimeRange::default() });
    Ok(operator.read(query).await?.found.into_iter().map(|(_, admin)| admin.profile.user).collect())
}

/// The codes of the languages in which the admins use the site; English if there is no admin.
pub(crate) async fn languages(operator: &Client) -> Result<Vec<&'static str>, ClientError> {
    let mut codes = Vec::new();
    for admin in all(operator).await?.into_iter().rev() {
        let code = Locale::of_account(operator, admin).await?.code();
        codes.extend((!codes.contains(&code)).then_some(code));
    }
    codes.extend(codes.is_empty().then(|| Locale::default().code()));
    Ok(codes)
}
